/** kafkajs sets a timer each millisecond on every connection. Nodes switch that off, and so does each other process here. */
import RequestQueue from "kafkajs/src/network/requestQueue";
import { scheduleCheckIfPending } from "../../src/task-log/kafka/client/kafkajs-connections.ts";

RequestQueue.prototype.scheduleCheckPendingRequests = scheduleCheckIfPending;
