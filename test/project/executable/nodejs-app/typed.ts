import { defineTasks, startNode } from "vouch";
import * as postgres from "vouch/postgres";

const scene: (...packages: object[]) => Promise<void> = require("./scene.cjs");
void scene({ defineTasks, startNode }, postgres);
