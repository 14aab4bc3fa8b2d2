import * as vouch from "vouch";
import * as postgres from "vouch/postgres";
import scene from "./scene.cjs";

await scene(vouch, postgres);
