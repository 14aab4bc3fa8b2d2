import { test } from "vitest";
import * as vouch from "vouch";
import * as postgres from "vouch/postgres";
import scene from "./scene.cjs";

test("a node", () => scene(vouch, postgres), 200_000);
