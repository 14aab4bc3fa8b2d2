// By default Jest loads no ES modules, which the latest jsdom needs.
jest.mock("jsdom", () => require("jsdom-commonjs"));
const scene = require("./scene.cjs");

test("a node", () => scene(require("vouch"), require("vouch/postgres")), 200_000);
