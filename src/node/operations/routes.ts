/** Lists the routes of the HTTP port, besides the probes, the metrics and the status. Add a new route here. */
import { startingText } from "../../admin/cell-health/readiness.ts";
import { noKafka, shouldFailOver } from "./http/fail-over.ts";
import { NotServing, type Route } from "./http/route.ts";
import { PAGE_ROUTES } from "./dashboard/routes.ts";
import type { AdminServices } from "./admin-services.ts";
import { abortSignalRoute } from "./actions/abort/abort.ts";
import { entryLocationsRoute } from "./actions/lookup/index-owner.ts";
import { actionsRoute } from "./actions/route.ts";
import { failedRoute, failedTasksRoute } from "./failed/routes.ts";
import { countRoute, listRoute, shareRoute } from "./lists/routes.ts";
import { cellRoute, eventsRoute, overviewRoute, samplesRoute } from "./overview/routes.ts";
import { missedRunsRoute } from "./overview/missed-runs.ts";
import { endedRoute, executedByRoute, replayTermsRoute, throughputRoute } from "./overview/throughput-routes.ts";
import { searchRoute } from "./search/route.ts";
import { statusShareRoute, taskStatusRoute } from "./task-status/routes.ts";
import { activityRoute } from "./task/activity.ts";
import { taskStoryRoute } from "./task/story-route.ts";
import { historyRoute, taskRoute } from "./task/routes.ts";
import { tasksRoute } from "./send/route.ts";
import { taskResultsRoute } from "./waits/route.ts";

/** The first function returns null while the node is starting. Routes that need the services then respond with 503. */
export function adminRoutes(services: () => AdminServices | null, startingOn: () => string): readonly Route[] {
  const whenStarted = (route: Route<AdminServices>): Route => ({
    ...route,
    respond(call) {
      const started = services();
      if (started === null) throw new NotServing(startingText(startingOn()));
      if (shouldFailOver(call, started.node)) throw noKafka();
      return route.respond(call, started);
    },
  });
  return [
    // A route that needs no started node is listed without `whenStarted`.
    ...PAGE_ROUTES,
    ...[overviewRoute, eventsRoute, cellRoute, samplesRoute, missedRunsRoute].map(whenStarted),
    ...[throughputRoute, endedRoute, replayTermsRoute, executedByRoute].map(whenStarted),
    ...[taskRoute, taskStoryRoute, activityRoute, historyRoute].map(whenStarted),
    ...[listRoute, countRoute, shareRoute, searchRoute].map(whenStarted),
    ...[failedRoute, failedTasksRoute, actionsRoute, abortSignalRoute, tasksRoute, taskResultsRoute].map(whenStarted),
    ...[taskStatusRoute, statusShareRoute, entryLocationsRoute].map(whenStarted),
  ];
}
