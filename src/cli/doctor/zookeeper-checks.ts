/** The checks of `vouch doctor` against ZooKeeper: each server responds, and the ACLs of the cell's znodes fit. */
import { parseConnectString } from "../../backends/coordinator/zookeeper/connect-string.ts";
import { describeMove } from "../../backends/coordinator/zookeeper/seal.ts";
import type { ZooKeeperReport } from "../../backends/coordinator/zookeeper/security/inspection.ts";
import {
  inspectZooKeeper,
  type ZooKeeperCoordinatorOptions,
} from "../../backends/coordinator/zookeeper/zookeeper-coordinator.ts";
import { formatAddress } from "../../util/address.ts";
import type { CellFindings } from "./cell-checks.ts";
import { type Finding, finding } from "./finding.ts";
import { type DoctorTarget, listResourceNames } from "./plan.ts";

type Records = Extract<ZooKeeperReport, { readonly isReachable: true }>;

const PATHS_SHOWN = 3;

/** Connects to each server separately, because a node would notice a broken one only when the others fail. */
export async function checkZooKeeper(
  options: ZooKeeperCoordinatorOptions,
  target: DoctorTarget,
): Promise<CellFindings> {
  const { tasks } = listResourceNames(target);
  const { servers, chroot } = parseConnectString(options.connectString);
  const addresses = servers.map(formatAddress);
  const reports = await Promise.all(
    addresses.map((address) =>
      inspectZooKeeper({ ...options, connectString: address + chroot, sessionMs: target.timeoutMs }, tasks),
    ),
  );
  const records = reports.find((report) => report.isReachable);
  const connections = reports.map((report, at) => {
    const server = `ZooKeeper ${addresses[at]}`;
    if (report.isReachable) return finding("ok", "zookeeper", `${server} answers`);
    const cause = report.causes.join("; ");
    return finding(
      records === undefined ? "problem" : "warning",
      "zookeeper",
      cause.includes(server) ? cause : `${server}: ${cause}`,
      "check the server, and the --zookeeper options",
    );
  });
  if (records === undefined) return { findings: connections, clusterUuid: null };
  const moved = describeMove(records.path, records.clusterUuid ?? null);
  if (moved !== null) return { findings: [...connections, finding("problem", "zookeeper", moved)], clusterUuid: null };
  const clusterUuid = records.clusterUuid ?? (records.cellExists ? null : "");
  return { findings: [...connections, ...recordFindings(records)], clusterUuid, topicRecords: records.topicRecords };
}

function recordFindings({ path, hasCredentials, cellExists, missing, unprotected }: Records): Finding[] {
  const findings = [...Map.groupBy(missing, ({ permission, cause }) => `${permission} ${cause}`).values()].map(
    (same) => {
      const { permission, cause } = same[0]!;
      const what = `${permission === "create" ? "create records in" : permission} ${listPaths(same.map((each) => each.path))}`;
      const remedy = "give the credentials of the cell's other nodes, or add this user to the ACL";
      return finding("problem", "zookeeper", `ZooKeeper does not let a node ${what}: ${cause}`, remedy);
    },
  );
  if (missing.length === 0) {
    const text = cellExists ? `a node may use the records in ${path}` : `the cell is new; a node may create ${path}`;
    findings.push(finding("ok", "zookeeper", text));
  }
  if (unprotected.length > 0) {
    const remedy = hasCredentials
      ? "restart all nodes with these credentials"
      : "give all nodes --zookeeper-auth-file or --zookeeper-cert-file";
    findings.push(finding("warning", "zookeeper", `anybody can read or change ${listPaths(unprotected)}`, remedy));
  }
  const anyPassword = "ZooKeeper's credentials: for a new cell, it takes any password for a new user";
  if (hasCredentials && !cellExists) findings.push(finding("unchecked", "zookeeper", anyPassword));
  return findings;
}

function listPaths(paths: readonly string[]): string {
  const more = paths.length - PATHS_SHOWN;
  return paths.slice(0, PATHS_SHOWN).join(", ") + (more > 0 ? ` and ${more} more` : "");
}
