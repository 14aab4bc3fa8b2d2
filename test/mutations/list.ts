/**
 * Bugs to put into the source one at a time, each with the test that must then fail. `bun test/mutations/try.ts` tries
 * all of them. `bun test/mutations/try.ts R9` tries those of one rule.
 */

export interface Mutation {
  readonly id: string;
  readonly rule: string;
  /** This text must occur exactly once in all files of `src` and `native-ish`. */
  readonly find: string;
  readonly replace: string;
  readonly test: string;
  readonly title: string;
}

/** Test title -> id of the mutation -> the text to find, and the text that replaces it. */
type Guards = Readonly<Record<string, Readonly<Record<string, readonly [find: string, replace: string]>>>>;

/** A mutation's id begins with its rule: "r6-final" breaks R6. */
function of(file: string, guards: Guards): Mutation[] {
  return Object.entries(guards).flatMap(([title, changes]) =>
    Object.entries(changes).map(([id, [find, replace]]) => {
      const rule = id.slice(0, id.indexOf("-")).toUpperCase();
      return { id, rule, find, replace, test: `test/core/${file}`, title };
    }),
  );
}

export const mutations: readonly Mutation[] = [
  ...of("delayed-state.test.ts", {
    "R23: a node says that a task is delayed, in its report and when it is asked": {
      "r23-delayed-untold": ["phase: Phase.dead, delayed: true },\n];", "phase: Phase.dead },\n];"],
    },
    "J2: a delayed task that is delivered to its node again gets no row that calls it dead": {
      "j2-delayed-is-dead": [
        "[State.delayed]: TaskOutcome.postponed,",
        "[State.delayed]: TaskOutcome.failedElsewhere,",
      ],
    },
  }),
  ...of("later.test.ts", {
    "R23: an adopted task that is due in an hour stays in doubt if by some clock it is due within a minute": {
      "r23-own-clock": ["?? 0) - this.#leadMs;", "?? 0);"],
    },
    "J6: a node tells the leader when an acknowledged commit says that a dead task is final": {
      "j6-commit-untold": ["window.deadToCommit.push(offset);", "continue;"],
    },
    "R23: a task whose next attempt is far away is written to the topic for later tasks, and then committed past": {
      "r23-never-later": ["return at - ctx.now > ctx.settings.retryInPlaceMs;", "return false;"],
      "r23-later-is-executed": ["  later: TaskOutcome.postponed,\n", "  later: TaskOutcome.executedElsewhere,\n"],
    },
    "R23: a task that may have had an effect is written only when the effect must have happened": {
      "r23-later-unsettled": ["  window.writeAgain(offset, from);\n", "  window.writeAgain(offset, 0);\n"],
    },
    "R23: if the partition moves before that, the next owner must check the task": {
      "r23-later-unclear": ['const mayHaveRun = aside?.reason === "later-unclear";', "const mayHaveRun = false;"],
    },
    "R23: a task that is meant for later moves without a run; a nearer one waits in its partition, and no commit names it":
      {
        "r23-start-time": ["if (at > state.ctx.now) waitUntil(state, window, offset, at);", ""],
        "r23-later-named": ["if (at > 0) {\n      this.lanes.delay", "if (false) {\n      this.lanes.delay"],
      },
    "R23: while a record is being written, commits say so, because the next owner may find a letter of the task": {
      "r23-later-letter": ["if (tried > 0 || standing === State.writing)", "if (tried > 0)"],
    },
    "R23: a task that comes back when it is due goes on with its attempts, at once": {
      "r23-later-attempts": ["this.recall(offset, { attempts });", ""],
    },
  }),
  ...of("r15-new-dedup-epoch.test.ts", {
    "rule C4: what the last commit of an earlier dedup epoch names or calls final is in doubt": {
      "c4-earlier-epoch": ["commit.dedupEpoch <= settings.dedupEpoch", "commit.dedupEpoch === settings.dedupEpoch"],
      "c4-earlier-finals": ["intersect(union(mayRun, ended.ranges), [", "intersect(mayRun, ["],
    },
    "rule C4: so is what a commit of another topic generation names": {
      "c4-generation": [" && commit.topicGeneration === ctx.topic(partitionId).topicGeneration", ""],
    },
    "R15: a new dedup epoch waits for no records that the log has lost": {
      "r15-lost-suspects": ["ended.ranges), [position, logEnd])", "ended.ranges), [position, Infinity])"],
    },
    "R15: a commit of a later dedup epoch, or of another cell, is not taken as this cell's": {
      "r15-later-epoch": [" && commit.dedupEpoch <= settings.dedupEpoch", ""],
    },
  }),
  ...of("look-back.test.ts", {
    "J13: a row that the window has forgotten counts for a copy, from its offset on": {
      "j13-window-only": ["for (const row of forgotten.rows) rows.push(row);", ""],
    },
    "J13: a row that comes and is forgotten while the search runs counts too": {
      "j13-meanwhile": ["    if (this.#watched.size === 0) return;\n", "    return;\n"],
    },
    "J13: if the journal has deleted rows that nobody has compared with a copy, its task is in doubt": {
      "j13-cut": ["isCut: since < task.logStart", "isCut: false"],
    },
    "J13: a node asks about each due copy, and names its first record and its offset in the journal": {
      "j13-unasked": ["letters.push(...takeLetters(window.copies,", "void (takeLetters(window.copies,"],
      "j13-first-record": [" ?? copies.get(offset)?.origin", ""],
    },
  }),
  ...of("dedup-window.test.ts", {
    "each topic keeps what it would keep if the largest topic always forgot its oldest id, also after a restart": {
      "j12-share": ["each.keep(share, segmentIds);", "each.keep(each === window ? share : 1, segmentIds);"],
    },
    "4,000 ids with many rows each count as 4,000, and keep their strongest word": {
      "j12-rows": ["if (known[i - begin] !== 0) this.#moveTo(open, hi, lo);", ""],
    },
  }),
  ...of("hanging.test.ts", {
    "R23: the cell knows a hanging handler longer than its task id, and its row is written again every five minutes": {
      "r23-hang-unread": ["Math.min(this.readTo, this.hangs.from)", "this.readTo"],
      "r23-hang-deleted": ["ctx.now >= task.toldAt + TOLD_EVERY_MS", "false"],
    },
    "J5: the window has forgotten the id of a task that hangs: another record of it still waits": {
      "j5-hang-unseen": ["this.hangs.markSeen(pairs, seenOut);", ""],
    },
    "R23: the handler ends while its record is being written, and the partition moves: the new owner can go on": {
      "r23-hang-moved": ["if (kept === State.executing) revoked.change(", "if (false) revoked.change("],
    },
    "R23: if another node has waited for the task for a while, this process must be restarted": {
      "r23-hang-blocks": ["if (item.revoke) state.hangs.noteRevoke", "if (false) state.hangs.noteRevoke"],
      "r23-hang-at-once": ["if (ctx.now < task.since + ctx.settings.retryInPlaceMs) return;", ""],
    },
    "R23: a handler begins to hang while its partition is away: the row about its end has the task id": {
      "r23-hang-unnamed": ["this.#state.revoked.get(partitionId, offset) ?? {", "{"],
    },
    "J5: the same record hangs again on another node: the end of the first handler says nothing about the second": {
      "j5-hangs-twice": ["formerOffset !== undefined && (row.atMs", "(row.atMs"],
    },
    "R23: a handler that hangs does not hold up commits, and its task still counts as running": {
      "r23-hangs-gives-up": [
        '    case State.hanging:\n      return "running";',
        '    case State.hanging:\n      return "unclear";',
      ],
    },
    "R23: effectSettleMs after the handler has ended, the journal and the leader hear of it": {
      "r23-hang-unended": ["if (isTold) rows.endedAs(task, TaskOutcome.hangEnded);", ""],
    },
    "J5: a task whose handler hangs on another node waits until that handler has ended, or its process is gone": {
      "j5-hangs": ['return hangs.some((hang) => this.#mayRun(hang)) ? "wait" : past;', "return past;"],
      "j5-hangs-forever": ["return this.#leader.connected(on) || !holders.isGone(on, partitionId);", "return true;"],
    },
  }),
  ...of("scheduler/topic-shares.test.ts", {
    "R21: a topic cannot take all handler slots from another, and a free slot goes to the topic that uses the fewest": {
      "r21-shares": ["this.#free - this.#keptBeside(open)", "this.#free"],
      "r21-least-used": ["a.used - b.used || ", "b.used - a.used || "],
    },
    "R21: idle topics keep one slot each, and together at most a tenth": {
      "r21-kept-tenth": ["Math.min(idle, this.concurrency - withoutTenth(this.concurrency))", "idle"],
    },
    "R21: a topic can have a limit of its own, and slots are kept only for topics that this node works on": {
      "r21-most": ["Math.min(settings.concurrency, concurrency);", "settings.concurrency;"],
      "r21-absent": ["of slots.present) if ((this.#seats", "of slots.topics) if ((this.#seats"],
    },
    "R21: with more topics than slots, each topic can still start a task when a slot is free": {
      "r21-last-slot": ["seat.used === 0 ? 1 : 0", "0"],
    },
    "R21: two partitions with a backlog get the same share, however many idle partitions the node has": {
      "r21-equal-turns": ["this.#last.set(partitionId, ++this.#count);", ""],
    },
  }),
  ...of("scheduler/outage.test.ts", {
    "R23: when 20 tasks have failed one after the other, a slot starts one attempt per second, and none is used up": {
      "r23-outage-unseen": ["this.isFailing = true;", ""],
      "r23-outage-paced": ["this.#attemptTokens.take(count, now);", ""],
      "r23-gives-back": ["each.window.giveBack(each.offset, each.attemptsBefore);", ";"],
    },
    "R23: if a task's partition moves during an outage, the task's failure uses up no attempt": {
      "r23-outage-moved": [" || state.slots.of(partitionId).health.isFailing)", ")"],
    },
    "R23: after the first success all slots work again, and failures use up attempts": {
      "r23-outage-ends": ["    this.isFailing = false;\n", ""],
    },
    "R23: during an outage one start in ten is a retry while untried tasks wait, so one that succeeds is found soon": {
      "r23-outage-untried-first": [" && !seat.topic.health.isFailing) return share;", ") return share;"],
    },
    "R23: after an outage, the next one begins only when 20 more tasks have failed": {
      "r23-outage-early": ["this.#failures.length < FAILURES_MIN", "this.#failures.length < FAILURES_MIN - 1"],
    },
    "R23: tasks that fail while others succeed use up their attempts": {
      "r23-outage-needs-all": ["this.#failures.length = 0;", ""],
    },
  }),
  ...of("j-journal.test.ts", {
    "J2: a node commits a finished task, or calls it final, only when the journal has its row": {
      "j2-commit-first": [
        "if (this.states[slot] !== State.absent && (this.flags[slot]! & RECORDED) === 0) break;",
        "if (this.states[slot] !== State.absent && !isFinal(this.states[slot]!)) break;",
      ],
      "j2-final-first": ["if ((window.flags[slot]! & RECORDED) !== 0) {", "if (isFinal(standing)) {"],
    },
    "J2: rows that the journal has not acknowledged are written again": {
      "j2-refused-rows": [
        "    if (at === null) {\n      writing.againAt = this.#state.ctx.now + WRITE_AGAIN_MS;\n      return;\n    }\n",
        "    at ??= NO_ROWS;\n",
      ],
    },
    "J2: a task that another node finished gets a row with the same word before its commit": {
      "j2-done-elsewhere": [
        "    this.finish(window, offset, TaskOutcome[outcome]);\n",
        '    if (outcome.endsWith("Elsewhere")) return this.dropCommitted(window, offset);\n    this.finish(window, offset, TaskOutcome[outcome]);\n',
      ],
    },
    "J2: the leader tells how another node finished a task, so that the row has the same word": {
      "j2-word-of-another": ["[Phase.dead]: Verdict.failed,", "[Phase.dead]: Verdict.executed,"],
    },
    "J2: the row of a dead task says that nothing happened": {
      "j2-always-executed": ["ends: areAll(ends, TaskOutcome.executed) ? NO_BYTES : ends,", "ends: NO_BYTES,"],
    },
    "J3: of several rows of a task the strongest counts, in whatever order they came": {
      "j3-last-row": [
        "const rows = this.#leader.replica.ids.find(asked.hash.hi, asked.hash.lo, topic);",
        "const rows = this.#leader.replica.ids.find(asked.hash.hi, asked.hash.lo, topic).sort((a, b) => b.offset - a.offset).slice(0, 1);",
      ],
      "j3-first-row": [
        'if (!hasDecision && typeof past === "object") return past;',
        'if (!hasDecision && past !== "nothing") return past;',
      ],
    },
    "J4: the watermark passes a commit when the leader has read its rows": {
      "j4-unread": ["if (waiting.length === 0 && this.#leader.replica.ids.hasRead(rows)) return true;", "return true;"],
    },
    "J4: a new leader answers for task ids when it has read to the end of the journal; other tasks go on": {
      "j4-too-early": [
        'if (!this.isReady || !this.#leader.journalBarrier.isComplete(asked.partitionId)) return "wait";',
        "",
      ],
      "j4-ready-at-once": ["return this.#leader.replica.ids.readTo >= this.#endAtStart;", "return true;"],
      "j4-end-unknown": ["  #endAtStart = Infinity;\n", "  #endAtStart = 0;\n"],
    },
    "J4: a new leader also reads the rows that the commits of its nodes speak of": {
      "j4-told-by-commits": ["    leader.journalBarrier.reported(report.partitionId, report.journal);\n", ""],
    },
    "J3: a task that waits for its check is dropped if the row of its earlier run comes late": {
      "j3-late-row": ["if (own.dirty) return null;", "if (own.dirty) return Verdict.adopted;"],
    },
    "J5: a row with an equal hash and another id does not keep a task from running": {
      "j5-row-of-another-id": [" || rows.ids[i] !== id) continue;", ") continue;"],
    },
    "J5: a leader that no longer has the record of a row reads it again, and the task waits": {
      "j5-unread-row": [
        '        this.#read(offset, asked, asker);\n        return "wait";',
        "        this.#read(offset, asked, asker);\n        continue;",
      ],
    },
    "J5: when many tasks wait for a record that the journal no longer has, each is checked after a few reads": {
      "j5-one-per-read": ["reading.ids.size < ANSWERS_PER_READ_MAX", "reading.ids.size < 1"],
    },
    "J5: a leader that needs many old records at once keeps more of them, and frees that memory later": {
      "j5-no-room": ["this.cache.makeRoom(ctx.now);", ";"],
      "j5-room-stays": ["leader.dedup.cache.turn(this.#ctx.now);", ""],
    },
    "J6: a letter waits for the first record of its task, which has no id of its own, and is dropped if that ran": {
      "j6-original": ["const before = pastOfOriginal(question, overruled);", 'const before = "nothing" as Past;'],
    },
    "J6: the letter of a dead record waits until a commit says that the record is final": {
      "j6-before-the-commit": [
        "if (isFinalPhase(phase) && phase !== Phase.dead) return saysNothing ?",
        "if (isFinalPhase(phase)) return saysNothing || phase === Phase.dead ?",
      ],
      "j6-stays-dead": ["return phase === Phase.recorded && current === Phase.dead;", "return false;"],
    },
    "J6: a letter that names a record which does not exist runs": {
      "j6-no-partition": [
        'leader.ctx.topic(partitionId).partitions ? "wait" : "nothing";',
        'leader.ctx.topic(partitionId).partitions ? "wait" : "wait";',
      ],
      "j6-no-offset": [
        'if (original.offset >= Math.max(leader.owners.of(original.partitionId).logEnd, table.known.readTo)) return "nothing";',
        "",
      ],
    },
    "J6: after a new dedup epoch, an earlier letter is in doubt, unless its first record failed again": {
      "j6-earlier": [
        'return leader.replica.ids.find(hash.hi, hash.lo).length > 0 ? "nothing" : "unknown";',
        'return "nothing";',
      ],
    },
    "J6: after a new dedup epoch, another task can have the place of a letter's first record, so the letter is not dropped":
      {
        "j6-other-task": ["if (isItsTask && (phase", "if (true && (phase"],
      },
    "J6: a letter that was parked in an earlier dedup epoch is still in doubt": {
      "j6-earlier-parked": ['if (question.earlier === Earlier.unclear) past = "unknown";', ""],
    },
    "J6: a node tells which record a letter came from, and asks about the letter with its full id": {
      "j6-letter": ["if (id !== null && window.originalOf(id) !== null) letters.push(offset);", ""],
    },
    "J6: a task that failed on another node may have a letter, so its row has the letter's id": {
      "j6-failed-elsewhere": [
        "      this.attempts[slot] = run.attempts;\n      this.flags[slot]! |= MAY_HAVE_LETTER;",
        "      this.attempts[slot] = run.attempts;",
      ],
    },
    "J8: a parked task runs once after a person's decision, however often the decision is sent": {
      "j8-ignored": ["if (found.sinceDecided === null || isOverruled)", "if (true)"],
    },
    "J8, J10: after a repair of the journal, a decision that is sent twice still runs its task once": {
      "j8-repaired": [
        "outcomeClass !== OutcomeClass.executed && !entry.isBack)",
        "outcomeClass !== OutcomeClass.executed)",
      ],
    },
    "R23, J10: after a repair of the journal, the leader still knows that a handler no longer hangs": {
      "r23-repaired": ["formerOffset !== undefined && (row.atMs", "false && (row.atMs"],
    },
    "J8: a node tells about which parked record a person has decided": {
      "j8-told": ["takeLetters(window.decisions, batch.decisions,", "takeLetters(new Map(), batch.decisions,"],
    },
    "J8: the order of rows also counts within one record of the journal, and across its parts": {
      "j8-rows-reversed": ["found.length > 1 ? found.reverse() : found", "found"],
    },
    "J8: after a decision, an executed row counts, and an older row that is written again does not overrule it": {
      "j8-once": ["found.sinceDecided === null || isOverruled", "found.sinceDecided === null"],
    },
    "J8: a decision does not count if the parked record was executed after all": {
      "j8-executed": ["if (isSame(place, decided)) return !wasDone;", "if (isSame(place, decided)) return true;"],
    },
    "J8: a decision also overrules the entries of older rows, but not those of newer ones": {
      "j8-entries": ["for (const row of older) overruled.push(row);", "overruled.push(older.at(-1)!);"],
    },
    "J8: a decision that comes before the row of its parked record waits for that row": {
      "j8-before-the-row": ['isParkedInTable(question) ? "wait" : past;', "isParkedInTable(question) ? past : past;"],
    },
    "J8: an older record that is executed after its row counts, although its row is overruled": {
      "j8-executed-since": [" && row.outcomeClass === (wasDone ? OutcomeClass.executed : OutcomeClass.unknown)", ""],
    },
    "J6: a letter of another group gets a row and is committed, and neither runs nor is checked": {
      "j6-other-group": ["takeLetters(window.passedBy, batch.passedBy, batch.nextPosition);", ""],
    },
    "J10: if a record no longer has the row that the index knows, the task is in doubt": {
      "j10-row-gone": ["if (found.length === 0) return LOST;", ""],
    },
    "J10: if the journal lost rows that a commit speaks of, an alarm says so, and tasks with an id wait": {
      "j10-unrecorded": ["ctx.now >= this.#lostAt + GONE_AFTER_MS", "false"],
      "j10-no-alarm": [
        "if (!this.#missing.has(rows) || !isLost(rows) || this.#lost.has(partitionId)) continue;",
        "continue;",
      ],
      "j10-other-rows": ["return this.#times.get(end - 1) === atMs ||", "return true ||"],
    },
    "J10: the leader notices that the journal lost a record that it had read": {
      "j10-read-before": ["    journalBarrier.lostSome();\n", ""],
    },
    "J10: lost rows stay lost, however many records the journal gets afterwards": {
      "j10-watermark": ["if (this.#lost.has(partitionId)) continue;", ""],
      "j10-forgotten": [
        "if (ids.remembers(rows)) this.#lost.delete(partitionId);",
        "if (ids.hasRead(rows)) this.#lost.delete(partitionId);",
      ],
    },
    "J10: after the journal lost its newest records, a node still notices that an older one is missing": {
      "j10-times": ["if (offset < from) this.#times.set", "if (false) this.#times.set"],
    },
    "J10: a commit names a newer journal record only after the node has found the one that the last commit named": {
      "j10-unfound": ["if (hasId && !ids.hasRead(window.journalEnd))", "if (false)"],
      "j10-former-offset": [
        "if (formerOffset !== undefined) this.#formerPlaces.set(`${formerOffset} ${atMs}`, true);",
        "",
      ],
    },
    "J10: records of the journal that were deleted before the leader read them are not lost": {
      "j10-deleted": ["if (skipped) this.#times.clear();", ""],
    },
  }),
  ...of("may-run.test.ts", {
    "rule C1: a task is claimed and granted at once, and starts when a commit that names it is acknowledged": {
      "c1-unacknowledged": ["this.#sent = reserved;", "this.#sent = this.#acknowledged = reserved;"],
    },
    "rule C1: the next attempt of a task waits while a commit is under way that does not name the task": {
      "c1-unnamed": ["return covers(this.#startable, offset);", "return offset >= 0;"],
      "c1-under-way": ["if (this.#sent !== null) startable = intersect(startable, this.#sent);", ""],
    },
    "rule C1: a commit that got no answer can hold a task back until two later commits are acknowledged": {
      "c1-lost": ["if (this.#heardSince) this.#lost = null;", "this.#lost = null;"],
    },
    "rule C1: after a refused commit nothing starts until the next rebalance": {
      "c1-refused": ["  commitRefused(): void {\n    this.barrier = true;\n", "  commitRefused(): void {\n"],
    },
    "rule C1: whichever commit a new owner reads after a crash, it names each task that may have run or calls it final":
      {
        "c1-left-behind": ["this.#lost === null ? reserved : intersect(this.#lost, reserved);", "reserved;"],
      },
    "rule C2: a new owner names the tasks of the last commit until they are final or granted to the new owner": {
      "c2-carried-on": [
        "(offset) !== State.absent) window.recall(offset, { mayHaveRun: true });",
        "(offset) !== State.absent) continue;",
      ],
    },
    "rule C2: a node without a lease names all tasks of the last commit, because its table can be out of date": {
      "c2-old-table": ["state.admitted && state.lease.valid(state.ctx.now);", "state.admitted;"],
    },
    "rule C2: when the last commit is gone, a new owner names the tasks that may have run according to its table": {
      "c2-commit-gone": ["if (!isOurs && !window.anchored) recallFromTable(state, current);", ""],
    },
    "rule C2: when the last commit is gone, a new owner also names a letter that another node runs": {
      "c2-letter-unnamed": ["else if (here !== State.absent) window", "else if (here === State.held) window"],
    },
    "rule C2: when the last commit is gone, a new owner says that everything below the watermark is final": {
      "c2-below-watermark": [
        "if (table !== undefined && offset < table.watermark) return { isFinal: true, attempts: 0 };",
        "",
      ],
    },
    "rule C2: a node that drains commits how the named tasks ended, also when it fetches nothing more": {
      "c2-unread": ["(last && window.reservesUnread)", "(false)"],
    },
    "rule C3: a commit reserves one task per free slot, and none that is not delivered or lies beyond the span": {
      "c3-free-slots": ["at < end && count < most; at++", "at < end; at++"],
      "c3-span": ["Math.min(window.fetchPosition, spanEnd(this.#state, window));", "window.fetchPosition;"],
    },
    "rule C3: for quick handlers a commit reserves records that are not fetched yet, but none beyond the log's end": {
      "c3-log-end": ["fetchPosition + most, log.end, ", "fetchPosition + most, "],
      "c3-unfetched": ["plan.takeUnfetched([...state.windows.values()].filter(isWorking));", ""],
    },
    "rule C3: quick handlers need few commits, and commits without an answer do not name more and more": {
      "c3-quick": ["deal.dealAhead(INTERVALS_RESERVED * state.ctx.settings.commitIntervalMs);", ""],
    },
    "rule C3: after a crash few tasks are in doubt, also when slow tasks followed many quick ones": {
      "c3-taken-back": ["const isSlow = running > 0 &&", "const isSlow = false &&"],
    },
    "rule C3: a node does not ask for tasks beyond the span, and makes no commits to name them": {
      "c3-beyond-the-span": [
        "committed + this.ctx.settings.uncommittedSpanMax);",
        "committed + this.ctx.settings.limits.slotsMax);",
      ],
    },
    "rule C3: a commit names tasks that run or ended unknown; for failed tasks it has the number of attempts": {
      "c3-failed": ["RUN_BLINDLY) === 0) this.flags[slot]! &= ~MAY_HAVE_RUN;", "RUN_BLINDLY) === 0) ;"],
    },
    "rule C3: after onUnknown let a task run, commits go on naming it, even if the new run did not begin": {
      "c3-blind-run": ["if ((this.flags[slot]! & RUN_BLINDLY) === 0)", ""],
    },
    "rule C3: the last commit before a rebalance, and all commits of a draining node, name only started tasks": {
      "c3-last-commit": [
        "if (!state.mayStart()) return plan;\n    const deal = new Deal(state, this.#line(), plan);",
        "const deal = new Deal(state, this.#roundRobin.line(state.windows.values(), hasWork), plan);",
      ],
    },
    "rule C3: a node that drains commits at once that it will start nothing more, since it may be killed soon": {
      "c3-drain": ["window.mayRun.reserved > next.count ||", ""],
    },
    "rule C3: a commit names at most 64 ranges; the nearest are merged": {
      "c3-ranges": ["if (ranges.length > 2 * this.#most) this.#mergeNearest();", ""],
    },
    "rule C4: after all nodes have died, only the few tasks that the last commits name are in doubt": {
      "c4-everything": ["mayRun: drained ? NO_RANGES : [...report.mayRun]", "mayRun: [table.watermark, report.logEnd]"],
    },
    "rule C5: a silent node's task that the last commit does not name is given away at once, without a check": {
      "c5-named": [
        "(partitionId, holder) && !covers(this.#leader.owners.of(partitionId).mayRun, offset);",
        "(partitionId, holder);",
      ],
    },
    "rule C5: without this cell's latest commit every task of a silent node waits for the quarantine": {
      "c5-no-commit": ["const ANYTHING: Ranges = [0, Infinity];", "const ANYTHING: Ranges = [];"],
      "c5-older-commit": [" && report.position >= table.watermark ? [...report.mayRun]", " ? [...report.mayRun]"],
    },
    "rule C5: a connected node is asked about its task, even if the last commit does not name it": {
      "c5-connected": [
        "(!leader.connected(holder) && holders.neverStarted(partitionId, offset, holder))",
        "neverStarted(leader, partitionId, offset, holder)",
      ],
    },
    "rule C5: a task of a silent node stays in doubt if another record with its id was executed or runs": {
      "c5-same-id": ["if (free && table.hasId(offset)) return false;", ""],
    },
    "rule C5: records with the task id of a silent node's task wait until a new owner has read the last commit": {
      "c5-unread": ["if (!this.#isCommitRead(partitionId, holder)) return false;", ""],
    },
    "rule C5: when a node with hundreds of grants dies in a cell without checks, only the tasks that its last commit names are parked":
      {
        "c5-quarantine": [
          "return this.#isCommitRead(partitionId, holder) && !covers(this.#leader.owners.of(partitionId).mayRun, offset);",
          "return false;",
        ],
      },
    "rule C5: a node that missed a rebalance starts nothing that a later owner ran": {
      "c5-older-owner": ["owner.mayRun = isLatest &&", "owner.mayRun = "],
    },
  }),
  ...of("scheduler/pace.test.ts", {
    "rule C3: ten slow handlers that end in one moment do not count as quick": {
      "c3-lockstep": ["Math.min(this.#bestAt(now), possible)", "this.#bestAt(now)"],
    },
    "rule C3: while handlers run and none ends, no slot is expected to become free": {
      "c3-slow-again": ["if (isSlow || this.#ended === 0)", "if (this.#ended === 0)"],
    },
  }),
  ...of("r01-r02-epochs.test.ts", {
    "R1: a node refuses a message of a lower epoch, and answers with its own": {
      "r1-stale-at-member": ["if (message.epoch < this.epoch) {", "if (message.epoch < 0) {"],
    },
    "R1: a candidate competes for an epoch above all that it has heard of": {
      "r1-candidate": ["highestKnownEpoch: epoch", "highestKnownEpoch: 0"],
    },
    "R1: a node refuses an epoch far above those that the coordinator gave": {
      "r1-made-up": ["message.epoch > this.#epochGiven + EPOCHS_AHEAD_MAX", "false"],
    },
    "R1: a peer that names ever higher epochs can raise the node's epoch only once": {
      "r1-made-up-in-steps": ["this.#epochGiven + EPOCHS_AHEAD_MAX", "this.epoch + EPOCHS_AHEAD_MAX"],
    },
    "R1: a node takes over the epoch of this cell's commits, in case the coordinator's data is an old copy": {
      "r1-epoch-of-commits": ["this.#giveEpoch(highestEpoch(event.partitions, this.ctx.settings.clusterUuid));", ""],
    },
    "R1: a node reports its executed and running tasks again to the next leader": {
      "r1-facts-again": [
        "    this.leaderActive = true;\n    this.unreported.queueAll();",
        "    this.leaderActive = true;",
      ],
    },
    "R2: a node refuses a message for another incarnation of itself": {
      "r2-receiver": ["if (to !== this.incarnation) {", 'if (to === "") {'],
    },
    "R1: a leader that hears of a higher epoch stops leading at once, and sends no more verdicts": {
      "r1-depose": ["if (this.leader !== null && this.leader.state.epoch < epoch)", "if (false)"],
    },
    "R1: a leader refuses a report of a lower epoch, and does not acknowledge it": {
      "r1-stale-at-leader": ["message.epoch < this.leader.state.epoch", "false"],
    },
    "R1: a node resigns when it wins the election for an epoch that is over already": {
      "r1-old-win": ["if (epoch <= this.epoch || !this.election.connected) {", "if (!this.election.connected) {"],
    },
    "R2: a restarted node takes the place of its former life in the set, but not its tasks": {
      "r2-second-life": ["set.filter((incarnation) => nodeIdOf(incarnation) !== nodeIdOf(joiner))", "set"],
    },
  }),
  ...of("r03-in-sync.test.ts", {
    "R3: a node gets its grant when the last member of the set has acknowledged it": {
      "r3-lowest": ["if (peer.applied < lowest) lowest = peer.applied;", ""],
    },
    "R3: members hear of a new watermark when the last member of the set has acknowledged it": {
      "r3-watermark-waits": [
        'this.queue({ kind: "watermark", row: table.rowOf(partitionId) });',
        'for (const peer of this.peers.values()) this.send(peer.connection, peer.incarnation, { kind: "watermarks", epoch: this.epoch, rows: [table.rowOf(partitionId)] });',
      ],
    },
    "R3: while a member is disconnected no grant is sent, until the set without that member is written": {
      "r3-missing-member": [
        'if (peer === undefined || peer.standing !== "synced") return this.replication.released;',
        "if (peer === undefined) continue;",
      ],
    },
    "R3: once the write that adds a joiner was sent, the joiner's acknowledgement is needed too": {
      "r3-union": ["for (const incarnation of this.pending ?? [])", "for (const incarnation of [] as string[])"],
    },
    "R3: the set is changed one step at a time: a second change waits until the outcome of the first is known": {
      "r3-one-at-a-time": ["if (!leader.mayAct() || leader.inSync.pending !== null)", "if (!leader.mayAct())"],
      "r3-applied-unknown": [
        'sameSet(read.incarnations, this.pending)) return "new";',
        'sameSet(read.incarnations, this.pending)) return "foreign";',
      ],
    },
    "R3: when the coordinator still has the old set, the change is written again with the version that was read": {
      "r3-old-version": ["    this.version = read.version;\n", ""],
    },
    "R3: a leader stops leading when the coordinator has a set that it did not write": {
      "r3-foreign": ['return "foreign";', '  return "old";'],
      "r3-foreign-ends": ['if (found === "foreign") this.#giveUp(', "if (false) this.#giveUp("],
    },
    "R3: a joiner is not let in while it lacks a grant that was already sent": {
      "r3-joiner-behind": ["peer.applied >= leader.replication.released", "true"],
    },
    "R3: the set never gets smaller than minInSync; until another node joins, nothing is granted": {
      "r3-too-few": ["if (next.length < minInSync) {", "if (next.length < 0) {"],
    },
    "R3: one write replaces a dead member by a joiner": {
      "r3-replaced": ["Incarnation[] = stay;", "Incarnation[] = stay.length < minInSync ? [...leader.inSync] : stay;"],
    },
    "R3: a member that acknowledges nothing for inSyncEvictionMs is removed, and then disconnected": {
      "r3-laggard": [
        "if (peer.applied < leader.replication.seq && now - peer.behindSince >= inSyncEvictionMs) return true;",
        "",
      ],
    },
    "R3: acknowledgements on a connection that was replaced do not count": {
      "r3-old-connection": [
        "if (peer === undefined || peer.connection !== connection) return;\n    switch",
        "if (peer === undefined) return;\n    switch",
      ],
    },
    "R3: a cell goes on working when writes of the set end unknown, whether they were applied or not": {
      "r3-unknown-settled": [
        'this.#ctx.emit({ type: "read-in-sync", epoch: this.state.epoch });\n    }\n  }',
        "}\n  }",
      ],
    },
  }),
  ...of("r04-r05-activation.test.ts", {
    "R4: a leader merges the last set's states, gives them to the new set, writes that set, and then decides": {
      "r4-merge-first": ["0 || this.#everyoneMerged()", "0 || this.#anyMerged()"],
      "r4-push-first": ['?.standing === "synced");', '?.standing !== "attached");'],
    },
    "R4: a leader that reaches no member of the last set resigns while one of them is registered, up to uncleanStartAfterMs":
      {
        "r4-resigns": [
          "if (someoneRegistered && this.#leader.ctx.now - this.#noLeaderSince < leader.ctx.settings.uncleanStartAfterMs) {",
          "if (false) {",
        ],
      },
    "R4: a leader that began without the last set resigns if a member of that set comes back before the first decision":
      {
        "r4-last-set-is-back": ["if (this.#lastSetIsBack()) {", "if (false) {"],
      },
    "R4: a node that resigned stays out of the next election for a while": {
      "r4-stays-out": [
        "this.#competeNotBefore = this.#ctx.now + 2 * leaseMs + electionBackoffMs * this.#ctx.random();",
        "",
      ],
    },
    "R4: a candidate outside the last set, or without its state, waits one lease before it competes": {
      "r4-outsider-waits": ["unequal = inSync.incarnations.length > 0 && !informed ? leaseMs : 0;", "unequal = 0;"],
    },
    "R4: a leader that cannot write its set, because the record has changed, reads the record and begins again": {
      "r4-conflict-version": ["evicted;\n    this.version = version;", "evicted;\n    this.version ||= version;"],
      "r4-conflict-set": ["    leader.inSync.tookRecord(inSync);\n", ""],
    },
    "R4: a leader that does not know whether its set was written decides only after it has read the set again": {
      "r4-unknown-is-written": ["this.activation.reread();", "this.#setKnown(version);"],
    },
    "R4: a leader that reaches fewer than minInSync nodes waits, and says for how many": {
      "r4-too-few": ["if (reachable.length < minInSync || patient) {", "if (patient) {"],
    },
    "R5: a leader takes no entries from a node outside the last set, or from a member that lost its state": {
      "r5-asks-the-last-set": ["      if (!leader.inSync.last.includes(peer.incarnation)) continue;\n", ""],
      "r5-lost-its-state": ["SELF || peer.merged || peer.stateEpoch === 0 ||", "SELF || peer.merged ||"],
      "r5-chunk-of-outsider": [
        "if (!this.state.inSync.last.includes(peer.incarnation) || peer.stateEpoch === 0) return;",
        "",
      ],
    },
    "R5: a node that wins an election drops its own table if it was not in the last set": {
      "r5-own-state": ["else leader.replica.clear();", ""],
    },
    "R5: a former leader drops its table and takes the new leader's": {
      "r5-returning": ["if (chunk.first && chunk.replace) replica.clear();", ""],
    },
    "R5: a member of the last set adds the merged state to its own; a joiner replaces its own state with the merged one":
      {
        "r5-replace": [
          "replace = !(peer.merged && leader.inSync.last.includes(peer.incarnation));",
          "replace = false;",
        ],
      },
    "R5: tasks that a node outside the set runs or has executed are entered into the table": {
      "r5-facts-of-outsider": [
        "for (const batch of report.finished) outcomesReported(",
        "if (leader.inSync.includes(peer.incarnation)) for (const batch of report.finished) outcomesReported(",
      ],
    },
    "R5: when a node says that it runs a task of another holder, the holder stays; a final task stays final": {
      "r5-executing-fact": ["if (!isNews(table, offset, peer.incarnation, batch.phase)) continue;", ""],
    },
    "R5: a leader that loses its session before it has merged all states does not offer a half-merged state to the next leader":
      {
        "r5-half-merged": ["if (!complete) this.replica.markPartial();", ""],
      },
  }),
  ...of("r06-r15-two-topics.test.ts", {
    "R6: a payment is not dropped when an e-mail with the same task id was executed": {
      "r6-entry-of-its-topic": ["return topicIndexOf(otherPartitionId) === topicIndexOf(partitionId);", "return true;"],
    },
    "R6: a payment does not wait for a running e-mail with the same task id": {
      "r6-waits-in-its-topic": [
        "if (otherPartitionId === partitionId) return otherOffset",
        "return otherPartitionId !== partitionId || otherOffset",
      ],
    },
    "R6: a payment is not dropped when an e-mail waits for another e-mail with the same task id": {
      "r6-row-of-its-topic": [
        "if (topicIndexOf(rows.partitionId) !== topicIndexOf(partitionId) || rows.ids[i] !== id) continue;",
        "if (rows.ids[i] !== id) continue;",
      ],
    },
    "R15e: after an unclean start a new task id waits for the suspects of its own topic only": {
      "r15-suspects-of-its-topic": ["topicIndexOf(other) !== topic || unhashed.at", "unhashed.at"],
    },
  }),
  ...of("r06-settle.test.ts", {
    "R6: step 1: a committed offset is answered as committed": {
      "r6-committed": ["[i] = offset >= table.from ? Verdict.committed : Verdict.refused;", "[i] = Verdict.granted;"],
    },
    "R6: step 2: an executed task is answered as executed": {
      "r6-final": ["if (own !== null && isFinalPhase(own.phase)) return answerFinished(question, own);", ""],
    },
    "R6: step 3: a node that asks again for a task that it did not start gets a new grant with a higher stamp": {
      "r6-own-anew": ["if (!free && holder !== peer.incarnation) return false;", "if (!free) return false;"],
    },
    "R6: step 3: a node whose own run ended unknown gets the task back to check it, after effectSettleMs": {
      "r6-own-unknown": ["if (openRun === OpenRun.none) {", "if (openRun !== OpenRun.threw) {"],
      "r6-own-settles": ["if (!grants.hasSettled(partitionId, offset)) return Verdict.wait;", ""],
    },
    "R6: step 3: a node that had to check a task first, and asks for it again, must check it again": {
      "r6-own-dirty": ["if (own.dirty) return null;", ""],
      "r6-claim-adopts": ["(table.phaseOf(offset)) || table.isDirty(offset)", "(table.phaseOf(offset))"],
    },
    "R6: step 3: a task that another node holds is given away only when that node has given it back": {
      "r6-exclusive": ["return waitsFor(question, own, partitionId, true) ? Verdict.wait : null;", "return null;"],
    },
    "R6: step 3: a node waits for a task that runs elsewhere, and is told when it ends": {
      "r6-told": ["this.#waiting.wake(partitionId, offset);", ";"],
    },
    "R6: step 3: a task that ended unknown on another node is given away to be checked, after effectSettleMs": {
      "r6-unknown-settles": ["if (!grants.hasSettled(partitionId, offset)) return;", ""],
    },
    "R6: step 3: when a task is committed, the leader forgets the time of its unknown end": {
      "r6-unknown-kept": ["this.grants.committed(partitionId, watermark);", ""],
    },
    "R6: step 4: when the node that executed a record is gone, the leader asks the new owner for the record's id": {
      "r6-owner-not-asked": [
        "const asked = isHere ? holder : leader.owners.of(partitionId).incarnation;",
        "const asked = holder;",
      ],
    },
    "R6: step 4: a record is dropped when another with the same full id was executed; the table gets the hash of the dropped one":
      {
        "r6-index-asked": ["if (wasDone) return { executed: firstOf(known) };", ""],
        "r6-dropped-without-name": [
          "if (!table.has(offset)) {\n    const [holder, phase, flags]",
          "if (false) {\n    const [holder, phase, flags]",
        ],
      },
    "R6: step 4: a record with an equal hash and another id is not dropped": {
      "r6-full-id": ['if (known.taskId !== id) return "nothing";', ""],
    },
    "R6: step 4: when the node that executed a record is gone, another with its id waits until the new owner tells the id":
      {
        "r6-executor-gone": ['isHeld && hasMoved);\n    return "wait";', 'isHeld && hasMoved);\n    return "nothing";'],
      },
    "R6: step 4: a record waits while a node holds another with its id; after a rebalance that grant is revoked": {
      "r6-moved": ["const hasMoved = owners.of(partitionId).incarnation !== holder;", "const hasMoved = true;"],
    },
    "R6: step 4: a record with the same id and another payload is a conflict": {
      "r6-conflict": ["return { verdict: Verdict.conflict, first };", ";"],
    },
    "R6: step 5: a task that only the filter knows is asked about once more, and is then new": {
      "r6-key-bit": ["if (idIsKey.length === 0 || idIsKey[i] === 1) {", "if (idIsKey.length === 0) {"],
      "r6-id-bit": ["if (freshSeen[j] !== 0) continue;", ""],
    },
    "J5: a task with an id that was given back is asked about with its full id: another record may have run since": {
      "j5-given-back": [
        "if (free && table.hasId(offset)) return false;",
        "if (free && table.hasId(offset) && table.isDirty(offset)) return false;",
      ],
    },
    "R6: a dirty entry that is given back stays dirty, and keeps its counts, until the task is final": {
      "r6-keeps-dirty": ["const dirty = entry.dirty || change.dirty;", "const dirty = change.dirty;"],
    },
    "R6: a grant is not sent if its entry has changed since": {
      "r6-validated": [
        "if (table.grantNumberOf(offset) === grantNumber && table.holderOf(offset) === what.peer)",
        "if (true)",
      ],
    },
    "R6: a grant becomes a doubt when the filter of another member knew the task": {
      "r6-union": ["entry.grantNumber !== entries.firstGrantNumber + index", "true"],
    },
    "R6: a member looks up each new task in its own filter, once": {
      "r6-resend": [
        "if (delta.epoch !== epoch || delta.seq <= seq) return;",
        "if (delta.seq <= seq) return this.member.applied(epoch, seq, replica.apply(delta));",
      ],
    },
  }),
  ...of("r07-known-log.test.ts", {
    "R7: a node that reads on from the watermark first asks whether the log still has the records below it": {
      "r7-known-from-there": [
        "readKnownLog(state, next);",
        'state.ctx.emit({ type: "seek", partitionId: window.partitionId, position });',
      ],
    },
    "R7: if the log seems to end before the last offset that was read, a node asks Kafka again before it reads on": {
      "r7-short-log": ["if (isShort && !lost) readKnownLog(state, window);", ""],
    },
    "R7: a partition stops when the leader's answer shows that its records were written after a loss": {
      "r7-judged-late": ["if (stopsAtOtherRecords(state, window)) return;\n  const isOutside", "const isOutside"],
    },
    "R7: the cure for a log that lost its end never moves the group's offset ahead of what is committed": {
      "r7-cure-skips": ["isCommitted && first > window.committed", "false"],
    },
    "R7: all members and the coordinator know how far the log was read, and the log epoch there": {
      "r7-read-by-claims": ["    readUpTo(leader, claim);\n", ""],
    },
    "R7: after a restart of all nodes the cell knows the log epoch at the watermark": {
      "r7-recorded-epoch": ["    table.relyOn(stored.readTo, stored.logEpoch);\n", ""],
    },
    "R7: when a partition stops at a later log epoch, its owner commits the earlier one, so that the next owner stops too":
      {
        "r7-stops-again": ["window.log.knowsOf(known.logEpoch);", ""],
      },
  }),
  ...of("r07-watermark.test.ts", {
    "R7: a new partition begins at the group's position; its owner hears of this position when all members know it": {
      "r7-below-from": ["[i] = offset >= table.from ? Verdict.committed : Verdict.refused", "[i] = Verdict.committed"],
    },
    "R7: another program's commits are taken over only if a person asks for it; another cell's never are": {
      "r7-other-cell": ["if (report.hadCommit && report.from === OTHER_CELLS) {", "if (false) {"],
      "r7-takeover": [
        '(report.hadCommit && !report.ours && leader.ctx.topic(report.partitionId).startAt !== "committed")',
        "(false)",
      ],
    },
    "R7: another tool moved the offset ahead: when no node holds a task of the partition any more, it begins again there":
      {
        "r7-held-first": ["if (waitsForHeld(leader, partitionId, table)) continue;", ""],
        "r7-entries-above": ["this.lostEnd = 0;", "this.lostEnd = 0;\n    this.top = from;"],
      },
    "R7: a position below `from` stops the partition with an alarm": {
      "r7-below-from-stops": ["if (report.hadCommit && report.position < table.from) {", "if (false) {"],
    },
    "R7: if the group's offsets are lost, a cell that began after the start of the log goes on from the watermark": {
      "r7-lost-below-from": [
        "if (report.hadCommit && report.position < table.from) {",
        "if (report.position < table.from) {",
      ],
      "r7-lost-goes-back": [" || window.readPosition < info.from;", ";"],
    },
    "R7: a new owner's position raises the watermark only if this cell committed it, with the same `from`": {
      "r7-same-from": ["const ours = report.ours && report.from === table.from;", "const ours = report.ours;"],
    },
    "R7: the watermark never falls": {
      "r7-never-falls": ["if (watermark <= this.replica.table.partition(partitionId).watermark) return;", ""],
    },
    "R7: records that are delivered again below the watermark are dropped, and none above it": {
      "r7-redelivered": ["if (offset < window.watermark && window.infoKnown)", "if (false)"],
      "r14-settled-late": [
        "    window.add(offset, hashes[2 * i]!, hashes[2 * i + 1]!, id, payloadHi, payloadLo);\n",
        "    window.add(offset, hashes[2 * i]!, hashes[2 * i + 1]!, id, payloadHi, payloadLo);\n    if (offset < window.watermark && window.infoKnown) settleBelowWatermark(state, window, offset);\n",
      ],
    },
    "R7: nothing runs again when the group's offset goes back": {
      "r7-lost-offset": [
        'leader.raiseWatermark(report.partitionId, report.position, report.journal);\n      return "";',
        'table.restartAt(report.position);\n    leader.replication.builder.watermark(report.partitionId, table);\n    return "";',
      ],
    },
    "R7: a granted task does not start when a former owner's commit has raised the watermark above it": {
      "r7-late-commit": ["if (this.stateOf(at) === State.granted) this.hold(at);", ";"],
    },
  }),
  ...of("r08-r11-starts.test.ts", {
    "R7, R11: the log lost a record, and another has its offset: a node does not tell the new record's id": {
      "r7-id-of-another-record": ["idKnown: !wasReplaced(state, window, offset),", "idKnown: true,"],
    },
    "R8: a record that is delivered again joins its task if the node runs it or has executed it": {
      "r8-joins": ["window.set(offset, task.state as State);", ";"],
    },
    "R21: a node does not ask about the doubts of a partition that is stopped": {
      "r21-stands-still": [
        "this.#doubtsOf(window))\n        if (doubt.askAt < next",
        "window.doubts.values())\n        if (doubt.askAt < next",
      ],
    },
    "R13: a task that the node has executed stays executed when the last commit calls it final": {
      "r13-final-beats-executed": [" && task?.state !== State.executed", ""],
    },
    "R8: a rebalance makes unstarted grants void; their tasks are asked for again": {
      "r8-discarded": [" || (isUnstarted(state) && !hasFailed && openRun === OpenRun.none)", ""],
    },
    "R9: nothing starts when the lease is over, neither a first attempt nor a later one": {
      "r9-lease": ["this.lease.valid(now) && now < this.watchdogUntil;", "now < this.watchdogUntil;"],
    },
    "R9: nothing starts without a recent answer of the watchdog": {
      "r9-watchdog": ["this.lease.valid(now) && now < this.watchdogUntil;", "this.lease.valid(now);"],
    },
    "R9: nothing starts while a rebalance is under way": {
      "r9-barrier": ["this.admitted && !this.group.barrier && !this.draining", "this.admitted && !this.draining"],
    },
    "R9: a node ignores a verdict for an earlier assignment of the partition": {
      "r9-ownership": [
        "window?.ownership !== batch.ownership || asked.partitionId",
        "window === undefined || asked.partitionId",
      ],
    },
    "R9: a lease that was interrupted makes earlier grants void": {
      "r9-new-lease": ['=== "new") {\n          state.voidUnstarted();', '=== "new") {'],
    },
    "R9: the lease number rises only when the former lease had ended": {
      "r9-number": ['    if (was) return "renewed";\n', '    if (this.number > 0) return "renewed";\n'],
    },
    "R10: a higher epoch makes every unstarted grant void; running tasks go on": {
      "r10-held": ["\n          window.hold(at);", ""],
    },
    "R10: a higher epoch makes the check of an unstarted task void": {
      "r10-adopted": ["\n          this.doubt(window, at, {});", ""],
    },
    "R10: a task whose verdict got lost with its leader runs without a check": {
      "r10-in-a-cell": ["\n        this.doubt(window, offset, { verdictLost: true });", ""],
    },
    "R10: a node that still waits for a verdict asks again after an election, a new lease or a broken connection": {
      "r10-asked": ["this.doubt(window, at, { verdictLost: true });", "this.doubt(window, at, {});"],
      "r10-verdict-lost": ["this.doubt(window, offset, { verdictLost: true });", "this.doubt(window, offset, {});"],
    },
    "R11: a node that is asked for a task gives it back if the task does not run, also if the node does not know the task":
      {
        "r11-gone-at-once": ["(current === State.granted) window.hold(offset);", "(current === State.granted) {\n  }"],
        "r11-not-known": ["if (!item.revoke && !isUnread) return", "if (!isUnread || item.revoke) return"],
      },
    "R11: a node gives back a record that it must read again: perhaps it cannot read it before another one is done": {
      "r11-unread": ["const isUnread = window !== undefined &&", "const isUnread = false &&"],
    },
    "R11: after a refusal a node ignores grants up to the refused stamp": {
      "r11-refused-through": [
        "if (grantNumber > 0 && grantNumber <= (state.refusedThrough.get(window.partitionId) ?? 0))",
        "if (false)",
      ],
    },
    "R11: refused stamps do not count in the next epoch": {
      "r11-new-epoch": ["    this.refusedThrough.clear();\n", ""],
    },
    "R6: a node does not tell that a run ended unknown while it waits for the answer to its own question": {
      "r6-own-doubt-is-out": [
        'if ((status === "unknown" || status === "threw") && !item.revoke && doubt?.asking !== 0)',
        "if (false)",
      ],
    },
    "R11: a node that is asked to give back a task whose run ended unknown says so, also after a rebalance": {
      "r11-unknown": ["return OPEN_RUNS[openRun];", "return null;"],
    },
  }),
  ...of("r12-r13-quarantine.test.ts", {
    "R12: a silent node's task is given away after the quarantine, even if the node is no longer registered": {
      "r12-quarantine": ["(leader.ctx.settings) +", "(leader.ctx.settings) - leader.ctx.settings.quarantineMarginMs +"],
      "r12-member-node": [
        "return leader.ctx.now >= leader.deaths.provenAt(incarnation) + settleMs;",
        "return !leader.registered.has(incarnation);",
      ],
    },
    "R12: a node's task is given away effectSettleMs after the proof that the node is dead": {
      "r12-proof-settles": [
        "return leader.ctx.now >= leader.deaths.provenAt(incarnation) + settleMs;",
        "return leader.deaths.provenAt(incarnation) < Infinity;",
      ],
    },
    "R12: the quarantine of a node that the new leader never heard counts from when the leader became active": {
      "r12-activation": [
        "const heard = Math.max(leader.lastFrame.get(incarnation) ?? -Infinity, leader.activatedAt);",
        "const heard = leader.lastFrame.get(incarnation) ?? -Infinity;",
      ],
    },
    "R12: a holder that comes back is asked, however long it was silent": {
      "r12-comes-back": ["if (leader.connected(holder)) {", 'if (holder === "") {'],
    },
    "R12: once a task was given away, a late report of its former holder counts only if the task was executed": {
      "r12-late-aside": [
        "    if (batch.phase !== Phase.executed && table.isHeldByAnother(offset, peer.incarnation)) continue;\n",
        "",
      ],
      "r12-late-executed": ["if (batch.phase !== Phase.executed && table.isHeldByAnother", "if (table.isHeldByAnother"],
    },
    "R8, R12: a node that had set a task aside asks for it again if another node was given the task since": {
      "r8-aside-comes-back": ["isAside = isFinal(task.state) && task.state !== State.executed;", "isAside = false;"],
    },
    "R12: a node that is cut off aborts its handlers when lease and grace are over, also after an election": {
      "r12-aborts": ["now >= this.isolationDeadline", "now >= this.isolationDeadline + 1"],
      "r12-whatever-epoch": ["return this.state.lease.lastUntil", "return this.state.lease.until"],
    },
    "R12: a task whose node is cut off runs again only after that node has stopped": {
      "r12-partitioned": ["Math.max(leader.lastFrame.get(incarnation) ?? -Infinity, leader.activatedAt)", "-Infinity"],
    },
    "R13: a node remembers an executed task until the leader's watermark has passed it, also after a rebalance": {
      "r13-kept": ["if (offset < watermark && (isFinal(task.state) || isUnstarted(task.state))) this", "this"],
    },
    "R13: a node that loses a partition keeps no executed task below the watermark": {
      "r13-kept-below-w": ["if (offset < window.watermark && (isFinal(state) || isUnstarted(state))) return null;", ""],
    },
    "R13: a node reports each task that it has executed, also after it has lost the partition": {
      "r13-all-the-time": ["this.#queue = this.#takeFinished();", ""],
      "r13-elsewhere": [
        "    state.ended(partitionId, offset, TaskOutcome.executed, runMs[i]!, task.id !== null);\n",
        "",
      ],
    },
    "R13: a task is not run again when its commit fails and the leader dies before any member knows that it was done": {
      "r13-survives-leader": ["state === State.absent || ", "state === State.absent || isFinal(state) || "],
    },
  }),
  ...of("r14-commits.test.ts", {
    "R14: a batch that does not continue at the fetch position is discarded, and the position is set back": {
      "r14-continuous": ["!== window.fetchPosition", "> window.fetchPosition + 100"],
    },
    "R14: a batch that was fetched before the last rebalance is discarded": {
      "r14-old-batch": [" || window.ownership !== batch.ownership || state.group.barrier", " || state.group.barrier"],
    },
    "R14: the position to commit is the first delivered record that is not final, over gaps of any length": {
      "r14-gaps": ["if (this.states[slot] !== State.absent && (", "if (("],
    },
    "R14: a node sends its next commit only when the last one was answered": {
      "r14-one-in-flight": ["this.#inFlight !== null || this.#generationOver", "this.#generationOver"],
    },
    "R14: a node tells the leader a position only when the commit of it was acknowledged": {
      "r14-told-after": [
        "sent.push({\n        partitionId: window.partitionId,\n        ownership: window.ownership,\n        position,\n        anchors,\n        dead: window.deadToCommit.length,\n      });",
        "sent.push({ partitionId: window.partitionId, ownership: window.ownership, position, anchors, dead: window.deadToCommit.length });\n      state.commitNotes.push({ partitionId: window.partitionId, ownership: window.ownership, generation: 1, position });",
      ],
    },
    "R14: after a refused commit a node commits nothing more until the next rebalance, and reports what it executed": {
      "r14-refused": ["this.#generationOver = true;", ""],
    },
    "R14: a position is committed again when its commit ended unknown, for all partitions or for this one": {
      "r14-unknown": ['if (ownOutcome === "committed")', 'if (ownOutcome !== "refused")'],
      "r14-left-out": ['except.includes(sent.partitionId) ? "unknown"', 'except.length < 0 ? "unknown"'],
    },
    "R14: after a commit that ended unknown a node waits for commitIntervalMs, also if the next one is urgent": {
      "r14-asked-in-a-row": ["this.#notBefore = this.#state.ctx.now + ctx.settings.commitIntervalMs;", ""],
    },
    "R14: a rebalance waits for the commit under way and for one last commit": {
      "r14-last-commit": ['if (inFlight.last || outcome !== "committed") this.#lastLeft = ', "this.#lastLeft = "],
    },
    "R14: after a rebalance a node reads from the group's committed position, or from the start of the log": {
      "r14-positioned": ["ownership,\n      position,\n      paused", "ownership,\n      position: 0,\n      paused"],
    },
    "R14: when a rebalance comes without a warning, the node still knows how often its tasks were tried": {
      "r14-barrier-missed": ["if (state.windows.size > 0) state.retainAll();", "state.windows.clear();"],
    },
  }),
  ...of("r14-gaps.test.ts", {
    "R14: gaps longer than the span and the window are crossed, several in a row and at the end of the log": {
      "r14-gap-is-no-task": ["(batch.offsets[0] ?? batch.nextPosition);", "(batch.nextPosition);"],
    },
    "R14: a partition with a long gap pauses until everything before the gap is committed and all members know that": {
      "r14-gap-behind": [
        "    if (!window.isEmpty && window.waitsFor >= window.base + limits.slotsMax) continue;\n",
        "",
      ],
    },
    "R14: a batch of more records than the window can hold is taken in pieces": {
      "r14-in-pieces": [
        "return { ...batch, offsets, nextPosition: last === undefined ? window.fetchPosition : last + 1 };",
        "return { ...batch, offsets: offsets.subarray(0, 0), nextPosition: window.fetchPosition };",
      ],
    },
    "R15e: a node tells the leader which offsets named by a commit have no record, also before a long gap": {
      "r15-named-gap": ["recallRuns(state, window, window.fetchPosition, window.waitsFor);", ""],
    },
    "rule C2: a new owner goes on naming tasks that may have run, also behind a long gap": {
      "c2-behind-a-gap": ["Math.min(end, window.base + slotsMax)", "Math.min(end, told)"],
    },
  }),
  ...of("r15-cold-start.test.ts", {
    "R15: a node claims nothing before its anchor is committed and its leader has answered the partition report": {
      "r15-report-first": ["=== 0 || !window.anchored || !window.infoKnown || ", "=== 0 || !window.anchored || "],
      "r15-unanchored": ["=== 0 || !window.anchored || !window.infoKnown || ", "=== 0 || !window.infoKnown || "],
    },
    "R15: a commit that only shows who owns the partition is no anchor, and names the same tasks as before": {
      "r15-no-anchor": ["    if (anchors) window.anchor();\n", "    window.anchor();\n"],
      "r15-proof-names-nothing": ['return infoKnown && stopped === "";', 'return stopped === "";'],
    },
    "R15: a node reports its partition to a new leader only after a commit has shown that the node still owns it": {
      "r15-old-answer": ['"committed" && inFlight.epoch === this.#state.epoch', '"committed"'],
      "r15-shown": ['this.replaced || (this.stopped !== "" && !this.#tellsRuns);', "true;"],
    },
    "R15: a commit's metadata is read as it was written": {
      "r15-metadata-whole": ["    at = attempts[i]!;\n", ""],
    },
    "R15: metadata fits into 4,096 bytes; only the attempt counts of the later tasks may be left out": {
      "r15-metadata-fits": ["hints.length + 5 <= room", "hints.length >= 0"],
    },
    "R15: a commit of a version before 0.2 names every offset from its position up to a given end": {
      "r15-version-1": ["mayRun = ceiling > position ? [position, ceiling] : NO_RANGES;", "mayRun = NO_RANGES;"],
    },
    "R15: a commit says which offsets above its position are final": {
      "r15-bitmap": ["      setBit(finals, at - position);\n      continue;", "      continue;"],
    },
    "R15: a new owner drops the records that the last commit calls final, and its own commits call them final too": {
      "r15-keeps-bits": ["if (bitAt(read.finals, at - read.position)) setBit(finals, at - position);", ""],
    },
    "R15: a node reports final offsets relative to the position in the same report, also if this position has just risen":
      {
        "r15-bits-from-position": ["(state, window, window.committed)", "(state, window, window.readPosition)"],
      },
    "R15, E18: a commit says how far the log was read, and the log epoch there; the next owner relies on it": {
      "r15-read-to": ["readTo: window.read?.readTo ?? position", "readTo: window.read?.mayRun.at(-1) ?? position"],
    },
    "R15: the leader writes the watermarks every watermarkPersistMs": {
      "r15-written-all-the-time": ["ctx.now - this.#writtenAt >= ctx.settings.watermarkPersistMs;", "false;"],
    },
    "R15: the coordinator keeps a partition's watermark until its owner has reported": {
      "r15-rows-kept": [
        "for (const row of this.coldStart.storedRows) if (!known.has(row.partitionId)) rows.push(row);",
        "",
      ],
    },
    "R15: at a first start all tasks are new": {
      "r15-first-start": [
        "if (stored === undefined && !report.ours) return null;\n    let gone = false;",
        "let gone = true;",
      ],
    },
    "R15: after an unclean start the suspects are what the last commit names and does not call final": {
      "r15-suspects": ["for (let i = 0; i < mayRun.length; i += 2) {", "for (let i = 0; i < 0; i += 2) {"],
      "r15-final-bits": ["const bits = report.ours ? report.finals : NO_BITS;", "const bits = NO_BITS;"],
    },
    "R15: suspects are checked when the quarantine since the activation is over": {
      "r15-quarantine": ["if (leader.ctx.now >= leader.activatedAt + longestQuarantineMs(leader.ctx)) ", ""],
    },
    "R15: suspects are checked earlier when every node of the last set is proven dead": {
      "r15-all-dead": [
        "last.every((incarnation) => isDead(leader, incarnation)) &&",
        "last.some((incarnation) => isDead(leader, incarnation)) &&",
      ],
    },
    "R15: suspects are checked only when every connected node has told what it runs": {
      "r15-all-heard": ["for (const peer of leader.peers.values()) if (!peer.outcomesComplete) return false;", ""],
    },
    "R15: if no commit of this cell is as new as the watermark, everything up to the log's end is suspect": {
      "r15-log-end": ["if (gone) return { mayRun: [table.watermark, report.logEnd], wholeLog: true };", ""],
    },
    "R15: where a version before 0.2 drained, nothing is suspect unless the position has changed since": {
      "r15-clean-start": ["mayRun: drained ? NO_RANGES : [...report.mayRun]", "mayRun: [...report.mayRun]"],
      "r15-other-position": ["this.#allDrained && report.position === table.watermark", "this.#allDrained"],
      "r15-old-mark": [
        "if (this.#known.has(what.partitionId) && !this.#saysDrained)",
        "if (this.#known.has(what.partitionId))",
      ],
    },
    "R15: tasks that ran after the clean stop of a version before 0.2 are checked after a crash": {
      "r15-old-mark-crash": ["      this.#watermarks.clean,\n", "      false,\n"],
    },
    "R15: a task with an id waits until every suspect has its hash, and longer if one of them is its duplicate": {
      "r15-named": ["if (!this.#isUnclean || this.#hashed.has(topic)) return false;", "return false;"],
    },
    "R15e: a task with an id does not wait for suspects below the start of the log": {
      "r15-records-gone": ["unhashed.at = Math.max(unhashed.at, logStart);", ""],
    },
    "R15: a task with an id waits until every partition has an owner that reported it": {
      "r15-unreported": ["if (this.#isUnreported(topic)) return true;", ""],
    },
    "R15: a task with an id waits for suspects that an earlier leader found": {
      "r15-inherited": ["Math.max(known.end, end) });\n    this.#isUnclean = true;", "Math.max(known.end, end) });"],
    },
    "R15: a final task without a hash gets one when its record is asked for; tasks with an id wait until then": {
      "r15-final-without-name": [" && !isFinal && !isSuspect(table, offset)", " && !isSuspect(table, offset)"],
    },
    "R15: a partition that is in no member's table has suspects, even if the last set is not lost": {
      "r15-persisted": [
        "if (table.from < 0)\n        leader.coldStart.store({ partitionId, from, watermark, readTo: watermark, logEpoch, lostEnd: 0 });",
        "if (table.from < 0) table.restartAt(from);",
      ],
    },
    "R15: after a power failure every task that ran is checked, and none runs twice": {
      "r15-power-loss": ["this.#isUnclean = true;\n    this.#hashed.delete(topicIndexOf(partitionId));", "  return;\n"],
    },
    "R15: after a clean stop of all nodes no waiting task is in doubt, and attempts go on counting": {
      "r15-drained-unread": ["const ended = endOf(state, partitionId, at);", "const ended = null;"],
    },
    "R15: a task with an id does not wait for offsets without a record, even if a commit names them": {
      "r15-gaps": ["state.unreported.reportGaps({ partitionId: window.partitionId, reservedGaps: gaps });", ""],
    },
    "R15: a node tells each new leader which offsets named by a commit have no record": {
      "r15-gaps-again": ["this.reportGaps(window);", ""],
    },
  }),
  ...of("r15-evicted.test.ts", {
    "R15: the record of the set names an evicted node until its quarantine is over": {
      "r15-evicted-quarantine": ["leader.ctx.now < quarantineEnd(leader, incarnation, settleMs(leader.ctx))", "false"],
    },
    "R15: the record of the set names an evicted node until effectSettleMs after the proof that it is dead": {
      "r15-evicted-death": ["if (isDead(leader, incarnation))", "if (leader.deaths.provenAt(incarnation) < Infinity)"],
    },
    "R15: the record of the set names an evicted node that is connected again until it is back in the set": {
      "r15-evicted-linked": ["return !peer.runsNothing;", "return false;"],
    },
    "R15: the record of the set does not name a node that drained": {
      "r15-evicted-drained": ["return !peer.runsNothing;", "return true;"],
    },
    "R15: a new leader records as evicted the missing members of the last set, and the nodes evicted from that set": {
      "r15-evicted-last-set": ["(leader.active ? leader.inSync.members : leader.inSync.last)", "leader.inSync.members"],
    },
    "R15: a node counts as evicted only when the write of the set without it is known to have succeeded": {
      "r15-evicted-not-written": ["if (this.pending !== null) this.evicted = this.#pendingEvicted;", ""],
    },
    "R15: above 64 evicted nodes the record of the set says that any node may be one, until the longest quarantine is over":
      {
        "r15-evicted-many": ["anybody || left.length > EVICTED_MAX ? [ANYBODY] : left;", "left.slice(0, EVICTED_MAX);"],
        "r15-evicted-anybody": [
          "(leader.ctx.now < leader.activatedAt + longestQuarantineMs(leader.ctx) || known.some(stays))",
          "leader.ctx.now < leader.activatedAt + longestQuarantineMs(leader.ctx)",
        ],
      },
    "R15: suspects wait until the evicted nodes are proven dead too": {
      "r15-evicted-may-run": [
        "lastEvicted.every((incarnation) => leader.connected(incarnation) || isDead(leader, incarnation))",
        "true",
      ],
    },
    "R15: suspects do not wait for an evicted node that has told what it runs": {
      "r15-evicted-told": ["(incarnation) => leader.connected(incarnation) || isDead", "(incarnation) => isDead"],
    },
    "R15: suspects wait for no evicted node when an older version wrote the record of the set": {
      "r15-evicted-older-record": ["incarnations, evicted = [], version", 'incarnations, evicted = ["*"], version'],
    },
    "R15: a task that an evicted node still runs is given to no other node after the rest of the set has died": {
      "r15-evicted-outlives": [
        "lastEvicted.every((incarnation) => leader.connected(incarnation) || isDead(leader, incarnation))",
        "lastEvicted.length < 9",
      ],
    },
  }),
  ...of("r15-persisted.test.ts", {
    "R15: the leader records a partition after its first commit; verdicts about it wait for that write": {
      "r15-given-unrecorded": [
        "if (this.#known.has(what.partitionId) && !this.#saysDrained)",
        "if (this.#held.length === 0)",
      ],
    },
    "R15: a partition that is not recorded yet does not hold up the others": {
      "r15-recorded-all-or-none": [
        "this.#held = held.filter(({ partitionId }) => !this.#known.has(partitionId));\n    return held.filter(({ partitionId }) => this.#known.has(partitionId));",
        "if (this.#due.size > 0) return [];\n    this.#held = [];\n    return held;",
      ],
    },
    "R15: when the write of the record ends unknown it is repeated, and verdicts wait for it": {
      "r15-recorded-is-not-sent": [
        "this.#writing = [...this.#due];",
        "this.#writing = [...this.#due];\n    for (const partitionId of this.#due) this.#known.add(partitionId);",
      ],
    },
    "R15: the next leader records a partition that its members know and the coordinator does not": {
      "r15-recorded-later": ["if (isDue || (persisted.isDue && ctx.now >= this.#againAt))", "if (isDue)"],
    },
    "R15: a verdict that waited for the record is not sent to a node that has reconnected since": {
      "r15-recorded-reconnected": ["else if (leader.peers.get(what.peer)?.connection === what.connection) {", "else {"],
    },
    "R15: a recorded partition without a commit is suspect up to the log's end, and raises an alarm": {
      "r15-lost-silently": ["table.from || leader.persisted.has(report.partitionId)", "table.from"],
    },
    "R15: tasks are checked after the group's offsets and then all nodes were lost, also in a cell's first seconds": {
      "r15-commit-gone-at-from": [
        "gone = !report.hadCommit || !report.ours || report.position < stored.watermark;",
        "gone = report.hadCommit ? !report.ours || report.position < stored.watermark : stored.watermark > stored.from;",
      ],
    },
    "R15: a cell that dies before its first commit has recorded no partition, and starts as a new one": {
      "r15-recorded-unbegun": [
        "watermarkRows().filter(({ partitionId }) => this.persisted.includes(partitionId));",
        "watermarkRows();",
      ],
    },
  }),
  ...of("r15-stale-start.test.ts", {
    "R15: after an election a node that had found no commit joins the group again, and looks for one again": {
      "r15-stale-start": ['this.replaced || (this.stopped !== "" && !this.#tellsRuns);', "!this.#tellsRuns;"],
    },
    "R15: after an election a node that has committed its anchor stays in the group, and reports after a commit": {
      "r15-stale-start-anchored": ["return !this.confirmed && !this.needsProof;", "return !this.confirmed;"],
    },
    "R15: after a rebalance that began before the election a node reports its partition only after a commit": {
      "r15-stale-join": ["if (state.group.joinEpoch !== state.epoch) window.doubtOwnership();", ""],
    },
    "R15: after an election a node stays in the group if its partition is stopped by another program's commit": {
      "r15-stale-start-stopped": ['this.replaced || (this.stopped !== "" && !this.#tellsRuns);', "false;"],
    },
    "R15: a node that missed the first commit of a partition cannot make the next leader take it for a new one": {
      "r15-stale-start-loses": ['this.replaced || (this.stopped !== "" && !this.#tellsRuns);', "!this.#tellsRuns;"],
    },
  }),
  ...of("r16-r19-lease.test.ts", {
    "R16: a node stops fetching when its lease ends, and goes on with the next one": {
      "r16-pauses": ["setSuspended(state, !state.lease.valid(now) || !state.admitted);", ""],
    },
    "R16: a node leaves the group isolateAfterMs after its last lease, and joins it again when a leader admits it": {
      "r16-leaves": ["now - lastUntil", "now - state.lease.until"],
      "r16-joins-again": ["        state.group.left();\n", "        state.group.leave();\n"],
    },
    "R17: an answer to a report that was sent on another connection gives no lease": {
      "r17-old-reports": ["  forgetReports(): void {\n    this.#inFlight.clear();", "  forgetReports(): void {"],
    },
    "R17: a lease counts from when the report was sent, in whatever order the answers come": {
      "r17-from-sending": ["const until = sentAt + leaseMs;", "const until = now + leaseMs;"],
      "r17-newest": ["this.until = Math.max(this.until, until);", "this.until = until;"],
    },
    "R17: when the clock jumps, the lease is over until a later report is answered": {
      "r17-clocks": ["this.#notBeforeSent = now;", ""],
    },
    "R17: a leader gives no lease, also not to itself, that is longer than its own right to lead": {
      "r17-remaining": [
        "const leaseMs = Math.min(this.#ctx.settings.leaseMs, remaining);",
        "const { leaseMs } = this.#ctx.settings;",
      ],
    },
    "R17: a leader whose right to lead is over acknowledges nothing, decides nothing and sends no verdicts": {
      "r17-no-acks": ["if (remaining <= 0) return;", ""],
    },
    "R17: a leader without enough live members resigns as soon as another node is registered": {
      "r17-quorum": ["if (live >= minInSync) {", "if (true) {"],
      "r17-nobody-else": ["this.#quorumSince >= checkQuorumMs && another", "this.#quorumSince >= checkQuorumMs"],
    },
    "R19: each setting of the core is compared in the handshake, or may differ from node to node": {
      "r19-compared": ['    ["span", settings.uncommittedSpanMax],\n', ""],
    },
  }),
  ...of("r20-r24-outcomes.test.ts", {
    "R20: without a check onUnknown decides": {
      "r20-policy": ['else if (onUnknown === "drop") state.drop(window, offset, "dropped");', ""],
    },
    "J5: a record that was given back is new when a record with an equal hash runs; with an equal id it waits": {
      "j5-given-back-waits": ['if (isHeld && waitsFor(question, entry, partitionId, hasMoved)) return "wait";', ""],
    },
    "R20: tasks without a check are claimed ahead like all others": {
      "r20-claimed-ahead": [
        "return window.nextHeld() < this.#endOf(",
        "return this.#state.ctx.topic(window.partitionId).hasCheck && window.nextHeld() < this.#endOf(",
      ],
    },
    "R20: a check that does not know is asked again with growing pauses, up to checkAttemptsMax times": {
      "r20-backs-off": ["checkBackoffMs * pauses * ", "checkBackoffMs * "],
    },
    "R20: a task that may have run starts only if its check says that it did not": {
      "r20-answers": ['if (answer === "executed") {', 'if (answer !== "unknown") {'],
      "r20-checked-first": ["else if (hasCheck) {", "else if (false) {"],
    },
    "R20: a task starts as soon as its check has answered; if it cannot start at that moment, it is checked again": {
      "r20-answer-in-time": [
        'if (!state.mayStart() || window.stopped !== "" || !window.mayRun.mayStart(offset)) return false;',
        "",
      ],
    },
    "R20: a check that gives no answer is asked again with growing pauses, for checkRetryMs": {
      "r20-no-answer": [
        "if (now - this.#unansweredSince >= settings.checkRetryMs) return 0;",
        "if (this.unanswered >= settings.checkAttemptsMax) return 0;",
      ],
    },
    "R21: a partition pauses at its span, and goes on as soon as one of its tasks is committed": {
      "r21-span": ["pausePartition(state, window);\n  } else if (state.doubtCount", "} else if (state.doubtCount"],
      "r21-span-left-late": ["window.committed >= uncommittedSpanMax;", "window.committed > uncommittedSpanMax / 2;"],
    },
    "R21: a task that has no room in the table is answered as full, and the limit is counted": {
      "r21-slots": ["if (!table.fits(offset) || room <= 0) {", "if (!table.fits(offset)) {"],
      "r21-full-is-a-doubt": ["results[i] = Verdict.full;", ""],
      "r21-window": ["this.watermark && offset - this.watermark < this.#slotsMax;", "this.watermark;"],
    },
    "R21: a task that already has an entry is granted again, even if the table is full": {
      "r21-entry-needs-room": ["if (table.has(offset)) {", "if (table.has(offset) && room > 0) {"],
    },
    "R21: a partition that fills the table leaves the others their share": {
      "r21-no-share": ["kept - entries);", "0);"],
    },
    "R21: when the table was full, a node claims the tasks again a little later; they are not in doubt": {
      "r21-full-asks-again": ["if (now < window.fullUntil || (now", "if ((now"],
    },
    "R21: a member that lacks more deltas than the leader keeps gets the whole state": {
      "r21-delta-log": ["this.#deltas.length - over > this.#countMax ||", ""],
    },
    "R21: handlers and checks share the slots: checks come first in a tenth of them, and take no more than half": {
      "r21-concurrency": ["Math.min(checkConcurrency, Math.ceil(concurrency / 2))", "checkConcurrency"],
      "r21-checks-tenth": ["const share = tenthOf(slots) - ", "const share = slots - "],
    },
    "R21: checks and new tasks take turns in a single slot": {
      "r21-turns": ["return Math.min(share, Math.floor(starts / (untriedEach + 1)));", "return share;"],
    },
    "R21: at most checkConcurrency checks run; a check whose task is given back counts until it ends": {
      "r21-void-checks": ["  state.slots.countChecks(partitionId, -1);\n", ""],
    },
    "R21: a check that goes on after its time limit keeps its slot until it ends": {
      "r21-overdue-slot": ["this.checking - this.overdue;", "this.checking;"],
    },
    "R21: checks that go on after their time limit count among the checks, and the others still come first": {
      "r21-overdue-checks": ["Math.min(this.#checksLeft, share, seat.checksLeft)", "seat.checksLeft"],
      "r21-overdue-first": [
        "? seat.checking + seat.checked :",
        "? seat.checking + seat.checked + seat.topic.overdue :",
      ],
    },
    "R23: if the server of `decode` stays down, the task moves to the later topic and has used no attempt": {
      "r23-decode-moves": ["else if (moves) setAside(", "else if (false) setAside("],
    },
    "R22: a node that drains starts nothing, commits what it finishes, leaves the group, and says that it is done": {
      "r22-claims-nothing": [" && !this.draining && this.lease.valid(now) && now", " && this.lease.valid(now) && now"],
    },
    "R22: a node that drains repeats its last commit when it gets no answer, so that nothing is in doubt afterwards": {
      "r22-last-again": ['this.#lastLeft = outcome === "unknown" && this.#state.draining', "this.#lastLeft = false"],
    },
    "R22: a node whose handler runs on leaves the group, and joins again if no other node commits the task": {
      "r22-leaves-early": ["(group.othersMayWork && ctx.now >= this.#leaveAt)", "false"],
      "r22-comes-back": ["group.mayComeBack(handlersToEnd > 0);", ""],
      "r22-reads-first": ["if (group.isBack && !this.#hasRead()) return false;", ""],
      "r22-new-owner-waits": ["if (open !== undefined) open.quietSince = this.#state.ctx.now;", ""],
    },
    "R22: a draining owner commits a task that its former owner has finished meanwhile": {
      "r22-table-ends": ["    takeEndsFromTable(state);", ""],
    },
    "R22: a draining node that still has work joins the in-sync set": {
      "r22-joins-set": ["!peer.runsNothing &&\n    peer.applied", "!peer.draining &&\n    peer.applied"],
    },
    "R22: a drained member stays in the set until another node takes its place": {
      "r22-large-enough": ["peer.holdsNothing && leader.inSync.members.length > minInSync;", "true;"],
    },
    "R22: the leader revokes the grants of a drained member, and then removes it from the set": {
      "r22-asked-back": [
        "return peer.holdsNothing && leader.inSync.members.length > minInSync;",
        "return peer.runsNothing && leader.inSync.members.length > minInSync;",
      ],
    },
    "R22: a leader that drains resigns, unless all other nodes drain too": {
      "r22-resigns-first": ['this.#resign("draining");', ";"],
    },
    "R22: when all nodes drain, the watermarks are written once more; then all stop, whatever the outcome": {
      "r22-last-write": ['(this.#last === "under way")', '(this.#last === "under way" && outcome === "written")'],
    },
    "R22: when all nodes drain, they stop only after they have given back what they hold": {
      "r22-given-back": [" || !peer.runsNothing || !peer.holdsNothing", " || !peer.runsNothing"],
    },
    "R22: a node that drains waits for its handlers, and then for drainTimeoutMs at most": {
      "r22-timeout": ["if (at.idleMs < drainTimeoutMs) return null;", "return null;"],
    },
    "R22: a node that drains before a leader has let it in stops at once": {
      "r22-stranger": ['at.stranger && at.link !== "welcomed"', "false"],
    },
    "R23: a failed attempt is repeated under the same grant, after a back-off; after the last one the task is dead": {
      "r23-same-grant": ["else window.retry(offset, at);", "else window.retry(offset, 0);"],
    },
    "R23: a task that failed for good, or is not valid, is dead when the write to the dead topic is acknowledged": {
      "r23-invalid": [
        'case Outcome.invalid:\n      setAside(state, window, offset, { kind: "dead", reason: "invalid" });',
        "case Outcome.invalid:\n      window.retry(offset, 0);",
      ],
      "r23-for-good": [
        'setAside(state, window, offset, { kind: "dead", reason: "failed-for-good" });',
        "window.retry(offset, 0);",
      ],
    },
    "R23: a refused write to the dead topic is repeated; only then the task is dead, and the leader is told": {
      "r23-refused-write": ["window.writeAgain(offset, state.ctx.now + WRITE_AGAIN_MS, true);", ""],
      "r23-acknowledged": ["    if (!acknowledged)", "    if (false)"],
    },
    "R23: a failed task is given back with its number of attempts, also if it failed after a rebalance": {
      "r23-for-good-elsewhere": ["Outcome.failure || outcome === Outcome.failedForGood;", "Outcome.failure;"],
    },
    "R23: the next holder of a task goes on counting its attempts, and needs no check": {
      "r23-attempts-travel": ["attempts = Math.max(entry.attempts, change.attempts ?? 0);", "{ attempts } = entry;"],
    },
    "R23: a run that ended unknown does not count as failed: the node asks about the task again": {
      "r23-unknown": ["state.doubt(window, offset, { openRun: OpenRun.unknown });", "window.retry(offset, 0);"],
    },
    "R23: after an attempt that threw, the check is asked at the end of the back-off, before the next attempt": {
      "r23-threw-backs-off": ["  window.startAt(offset, at); // also", "  // also"],
    },
    "R23: when the last attempt threw, the task is dead only if the check says that it did not run": {
      "r23-threw-last": ["    if (hasNoAttemptLeft(state, window, offset)) {", "    if (false) {"],
    },
    "R23: a task is poison after unknownMax runs that ended unknown; runs that threw do not count": {
      "r23-threw-is-no-poison": ["unknownRun: openRun === OpenRun.unknown", "unknownRun: true"],
    },
    "R23: in a cell the third run that ends unknown parks the task, and the partition goes on": {
      "r23-poison-in-a-cell": ["if (unknownRuns >= ctx.settings.unknownMax) return Verdict.poison;", ""],
    },
    "R23: when a node dies, a task counts as run only if the node had said that its check or handler begins": {
      "r23-grant-is-no-run": ["unknownRun: table.phaseOf(offset) === Phase.executing,\n    }", "unknownRun: true }"],
    },
    "R23: a node tells the leader before it begins a doubt's check or handler, and when a check decided nothing": {
      "r23-check-announced": ["  state.unreported.beginsWork(partitionId, doubt);", ""],
      "r23-check-ended": [
        "  state.unreported.endsWork(partitionId, doubt);\n  if (!state.mayStart())",
        "  if (!state.mayStart())",
      ],
    },
    "R23: of tasks that are one run away from poison a node gets one at a time, or one every 5 s": {
      "r23-last-runs": [
        "if (isSuspicious && poisonGuard.mustWait(asker.incarnation, partitionId, offset, isLast)) return Verdict.wait;",
        "",
      ],
    },
    "R23: a task that is one run away from poison does not run beside a task that a dead process may have run": {
      "r23-last-run-alone": ["found ??= given.suspicious.values().find(isInTheWay);", ""],
    },
    "R23: a task that is one run away from poison and tasks of a dead process wait at most 5 s for each other": {
      "r23-alone-at-last": ["found === undefined || now >= since + ALONE_MS", "found === undefined"],
    },
    "J5: another record with the same task id is dropped if the first was done, checked if nobody knows, and else runs":
      {
        "j5-set-aside-unclear": [
          'return isFinalPhase(phase) || table.isDirty(offset) ? "unknown"',
          'return table.isDirty(offset) ? "unknown"',
        ],
        "j5-dead-counts": ["phase === Phase.dead || phase === Phase.recorded || (", "phase === Phase.recorded || ("],
      },
    "R23: a node that has lost the partition does not repeat a refused write to the dead topic": {
      "r23-not-the-owner": ["{ state: acknowledged ? stateAfter(outcome) : State.held }", "{ state: State.dead }"],
    },
    "R23: a start that the runner refused at the last moment does not count as an attempt": {
      "r23-not-started": [
        "notStarted:\n      window.hold",
        "notStarted:\n      window.attempts[window.slot(offset)]!++;\n      window.hold",
      ],
    },
    "R24: the leader refuses claims of a node that does not own the partition, or owned it only before the last rebalance":
      {
        "r24-generation": ["claim.generation < owner.generation ||", "false ||"],
      },
    "R24: when group generations restart at one, the new owner is accepted once the old one reports that too, or is gone":
      {
        "r24-overruled": ["      leader.owners.heedOverruled();\n", ""],
      },
    "R24: a report with a low group generation goes on waiting when the present owner repeats its own report": {
      "r24-repeated": ["if (!isRepeated) owner.overruled = null;", "owner.overruled = null;"],
    },
    "R24: the leader's status shows how far each node has come": {
      "r24-status": ["progress: [...peer.progress.values()].map(", "progress: [].map("],
    },
    "R24: a node reports how far it has come": {
      "r24-progress": ["progress: active ? room.take(this.#progress) : [],", "progress: [],"],
    },
  }),
  ...of("r21-frames.test.ts", {
    "R3: the results of a change that needs several deltas are sent when the last delta is acknowledged": {
      "r3-last-of-the-turn": ["this.seq + this.builder.deltas;", "this.seq + Math.min(1, this.builder.deltas);"],
    },
    "R15: a node that owns 500 partitions reports all of them, in as many messages as they need": {
      "r15-all-partitions": [
        "const partitions = state.admitted ? room.take(state.partitionReports) : [];",
        "const partitions = state.admitted ? room.take(state.partitionReports) : [];\n    state.partitionReports = [];",
      ],
    },
    "R21: claims, and doubts with long ids, go in as many reports as they need": {
      "r21-doubts-that-fit": ["return cut < 0 ? [...due] : due.slice(0, cut);", "return [...due];"],
    },
    "R17: while too many reports have no answer, a node sends only heartbeats": {
      "r17-mere-heartbeat": [
        "free ? reportBytesMax(this.#state.ctx.settings) : 0",
        "reportBytesMax(this.#state.ctx.settings)",
      ],
    },
    "R5: a node gets a state that is much larger than what may be on its way, while the cell works on": {
      "r5-chunks-behind-deltas": [
        "    if (peer.sent < leader.replication.seq) {",
        "    if (peer.sent < leader.replication.seq && peer.parts === null) {",
      ],
    },
  }),
  ...of("repeats.test.ts", {
    "in one second a node claims about 6,000 tasks that come a second time": {
      "r21-repeats": ["this.repeats = inDoubt > 0.9 * count;", "this.repeats = false;"],
    },
  }),
  ...of("stopped-partition.test.ts", {
    "R21: grants in a stopped partition take no room from the claims of the others": {
      "r21-stopped-claims": ['if (lanes.untried > 0 && stopped === "") busy++;', "if (lanes.untried > 0) busy++;"],
    },
    "R11: a node gives back the unstarted tasks of a stopped partition when the leader asks about them": {
      "r11-stopped": ['!item.revoke && window.stopped === ""', "!item.revoke"],
    },
    "R15: after an unclean start tasks with an id do not wait for a partition that is stopped": {
      "r15-out-of-range": [' || (code === "out-of-range" && window.fetchPosition >= window.log.start)', ""],
    },
    "R15e: tasks with an id wait for the suspects of a partition whose position is below the start of its log": {
      "r15-before-log-start": [
        ' || (code === "out-of-range" && window.fetchPosition >= window.log.start)',
        ' || code === "out-of-range"',
      ],
    },
    "R14: a node commits nothing more in a partition that was replaced, or whose commits are refused for good": {
      "r14-stopped": ["if (window.commitFatal) return false;", ""],
    },
    "R15e: after a lost commit a task with an id does not wait for offsets without a record": {
      "r15-gaps-read-early": ["  window.reserveGaps(gaps);\n  if (table.lostEnd", "  if (table.lostEnd"],
    },
  }),
  ...of("tables.test.ts", {
    "PartitionTable > writes, advances and restarts like a map of offsets": {
      "tables-entries": ["      this.entries--;\n", ""],
    },
    "PartitionTable > a merge keeps the final or else the newest row of each task, in whatever order and however often the rows come":
      {
        "tables-final-first": ["if (theirs !== ours) return theirs;", ""],
      },
    "a table that is being synchronised > ignores a change of an entry whose row has not come yet": {
      "tables-row-to-come": ["      if (keeps && !partition.has(offset)) continue;\n", ""],
    },
    "a table that is being synchronised > gets the hash of an entry from its row, also when a change came first": {
      "tables-equal-grants": ["partition.grantNumberOf(offset)) >=", "partition.grantNumberOf(offset)) >"],
    },
    "HashIndex > finds the topic's other entries with the same hash, and no deleted ones": {
      "tables-other-hash": [
        "return partition.hashes[2 * at] === hi && partition.hashes[2 * at + 1] === lo ? offset : -1;",
        "return offset;",
      ],
    },
    "HashIndex > grows with the table and stays exact": {
      "tables-rebuild": [
        "for (const [partitionId, partition] of this.#table.partitions) this.#addPartition(partitionId, partition);",
        "",
      ],
    },
    "DeltaBuilder > a replica that applies the deltas has what the leader wrote": {
      "tables-holder": ["      open.holder === holder &&\n", ""],
    },
    "DeltaBuilder > entries side by side go in one batch; members see which entries are new to the filter, but do not store that":
      {
        "tables-company": ["grantNumber === open.firstGrantNumber + this.#offsets.length &&", "false &&"],
      },
    "packed offsets are read as they were written": {
      "tables-packed": ["if (list[end - 1]! - base === count - 1)", "if (count > 0)"],
    },
  }),
];
