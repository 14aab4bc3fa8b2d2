const scene = require("./scene.cjs");

test("a node", () => scene(require("vouch"), require("vouch/postgres")), 200_000);
