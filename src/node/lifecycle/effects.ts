/**
 * Routes each effect that the core returns to the part of the node that carries it out. The driver calls this. The core
 * is the node's state machine, and an effect is its request for I/O. `core/protocol/effects.ts` explains each.
 */
import type { CoreEffect, EffectOf } from "../../core/protocol/effects.ts";
import type { NodeParts } from "./start-up.ts";

/** The effects that only report something: for the log, for an alarm, as a reason to restart, or the node's end. */
export type Report = EffectOf<
  "role" | "alarm" | "log" | "no-run" | "reran-after-unknown" | "topic-fails" | "stalled" | "hang-blocks" | "stopped"
>;

/** The parts of a node that do I/O for the core. */
export interface Shell extends NodeParts {
  readonly onReport: (effect: Report) => void;
}

export function carryOut(effect: CoreEffect, shell: Shell): void {
  const { peers, coordination, consumption, journal, runner } = shell;
  switch (effect.type) {
    case "dial":
      return void peers.dial(effect.peer);
    case "send":
      return peers.send(effect);
    case "disconnect":
      return peers.disconnect(effect.connection, effect.reason);
    case "compete":
      return void coordination.compete(effect);
    case "suspect-leader":
      return coordination.suspect(effect);
    case "count-suspicions":
      return void coordination.countSuspicions(effect);
    case "resign":
      return coordination.resign(effect);
    case "write-in-sync":
      return void coordination.writeInSync(effect);
    case "read-in-sync":
      return void coordination.readInSync(effect);
    case "write-watermarks":
      return void coordination.writeWatermarks(effect);
    case "join-group":
      return consumption.join();
    case "leave-group":
      return consumption.leave();
    case "expect-rebalance":
      return consumption.expectRebalance();
    case "remove-member":
      return shell.removeMember(effect);
    case "revoke-done":
      return consumption.revokeDone();
    case "positions":
      journal.pace.hurry(); // new owners and the leader need the rows of the last commits (J4, J10)
      return consumption.positions(effect);
    case "pause":
      return consumption.pause(effect);
    case "resume":
      return consumption.resume(effect);
    case "must-read":
      return consumption.mustRead(effect);
    case "compare-original-record":
      return shell.firstRecords.compare(effect);
    case "seek":
      return consumption.seek(effect);
    case "commit":
      return consumption.commit(effect);
    case "release-records":
      shell.journalEndsAtDelivery.release(effect.partitionId, effect.below);
      return consumption.release(effect);
    case "write-rows":
      return void journal.write(effect);
    case "rows-awaited":
      return journal.pace.hurry();
    case "awaited-ids-written":
      return peers.announce({ type: "written", hashes: effect.hashes });
    case "journal-lacks":
      return journal.recordLackingRows(effect);
    case "find-journal-end":
      return void journal.findEnd(effect);
    case "read-rows":
      return void journal.readAgain(effect);
    case "search-rows":
      return journal.findRows(effect);
    case "execute":
      // The links write their messages at the end of this pass of the event loop. With `afterSends`, the handlers must
      // start after these writes, because a handler may kill the process.
      if (effect.afterSends) setImmediate(() => runner.execute(effect));
      else runner.execute(effect);
      return;
    case "check":
      setImmediate(() => runner.check(effect));
      return;
    case "side-topic-write":
      return runner.moveToSideTopic(effect);
    case "pull":
      return shell.later.pull(effect);
    case "abort-all":
      return runner.abortAll(effect.reason);
    default:
      return shell.onReport(effect);
  }
}
