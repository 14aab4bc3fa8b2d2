// Before you copy this, read docs/tasks/recipes.md#a-worker-thread
import { parentPort, workerData } from "node:worker_threads";
import { isPrinterBusy, renderAndPrint } from "./printer.js";

if (await isPrinterBusy()) parentPort.postMessage("busy");
else {
  await renderAndPrint(workerData);
  parentPort.postMessage("done");
}
