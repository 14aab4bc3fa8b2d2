/**
 * kafkajs sets a timer each millisecond on every connection. Nodes switch that off. Importing this does the same for
 * the other measured processes, so that the comparison is fair.
 */
import RequestQueue from "kafkajs/src/network/requestQueue";
import { scheduleCheckIfPending } from "../../src/backends/task-log/kafka/client/kafkajs-connections.ts";

RequestQueue.prototype.scheduleCheckPendingRequests = scheduleCheckIfPending;
