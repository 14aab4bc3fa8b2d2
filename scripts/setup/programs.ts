/** The programs that the tests need beside the npm packages: how to find each, and which package has it. */
import { existsSync, readdirSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";

export interface Program {
  readonly name: string;
  /** `path` has the form of the variable PATH. */
  isInstalled(path: string): boolean;
  /** Alternative names of the apt package. The first that the distribution offers is installed, or else the last. */
  readonly apt: readonly string[];
  readonly homebrew: string;
}

const JAVA_VERSION_MIN = 25;
const MAC_BROWSERS = ["Chromium", "Google Chrome"];
/** The headless shell comes first, because it needs about half the CPU. */
const BROWSERS = ["chromium-headless-shell", "chromium", "chromium-browser", "google-chrome", ...MAC_BROWSERS];
/** PATH, and the folders of the browsers on macOS. A search for a browser looks nowhere else, so a test can hide it. */
export const SEARCH_PATH: string = [
  process.env["PATH"] ?? "",
  ...MAC_BROWSERS.map((name) => `/Applications/${name}.app/Contents/MacOS`).filter((folder) => existsSync(folder)),
].join(":");
/** Debian and Homebrew keep the server's programs out of PATH, in a folder for each version. */
const POSTGRES_PARENTS = ["/usr/lib/postgresql", "/opt/homebrew/opt", "/usr/local/opt"];
const POSTGRES_VERSION = /^(postgresql@)?\d+$/;

export const PROGRAMS: readonly Program[] = [
  {
    name: `a JDK (${JAVA_VERSION_MIN} or newer)`,
    isInstalled: (path) => ["java", "javac"].every((command) => javaVersion(command, path) >= JAVA_VERSION_MIN),
    apt: ["openjdk-25-jdk-headless", "default-jdk-headless"],
    homebrew: "temurin",
  },
  { name: "Maven", isInstalled: inPath("mvn"), apt: ["maven"], homebrew: "maven" },
  {
    name: "PostgreSQL",
    isInstalled: (path) => findPostgres(path) !== null,
    apt: ["postgresql"],
    homebrew: "postgresql@17",
  },
  { name: "PgBouncer", isInstalled: (path) => findPgBouncer(path) !== null, apt: ["pgbouncer"], homebrew: "pgbouncer" },
  {
    name: "Chromium",
    isInstalled: (path) => findChromium(path) !== null,
    apt: ["chromium-headless-shell", "chromium-browser", "chromium"],
    homebrew: "google-chrome", // macOS refuses to open the unsigned builds of Chromium itself
  },
  { name: "Python 3", isInstalled: inPath("python3"), apt: ["python3"], homebrew: "python" },
  { name: "OpenSSL", isInstalled: inPath("openssl"), apt: ["openssl"], homebrew: "openssl" },
  { name: "jq", isInstalled: inPath("jq"), apt: ["jq"], homebrew: "jq" },
  { name: "ps", isInstalled: inPath("ps"), apt: ["procps"], homebrew: "procps" },
];

/** Returns the folder with `initdb` and `postgres`. The client `psql` alone is not enough. */
export function findPostgres(path: string = SEARCH_PATH): string | null {
  const folders = POSTGRES_PARENTS.filter((parent) => existsSync(parent)).flatMap((parent) =>
    readdirSync(parent)
      .filter((name) => POSTGRES_VERSION.test(name))
      .toSorted((a, b) => b.localeCompare(a, "en", { numeric: true }))
      .map((name) => join(parent, name, "bin")),
  );
  const server = Bun.which("postgres", { PATH: [...folders, path].join(":") });
  return server === null ? null : dirname(realpathSync(server));
}

/** Debian puts it into a folder that only root has in PATH. */
export function findPgBouncer(path: string = SEARCH_PATH): string | null {
  return Bun.which("pgbouncer", { PATH: `${path}:/usr/sbin` });
}

/** Returns the browser's executable. It must run: without snap, Ubuntu's is a script that only prints an error. */
export function findChromium(path: string = SEARCH_PATH): string | null {
  const browser = BROWSERS.find((name) => captureOutput([name, "--version"], path) !== null);
  return browser === undefined ? null : Bun.which(browser, { PATH: path });
}

/** Returns what a command prints, or null if it is missing or fails. */
export function captureOutput([command = "", ...args]: readonly string[], path: string): string | null {
  const file = Bun.which(command, { PATH: path });
  if (file === null) return null;
  const { success, stdout } = Bun.spawnSync([file, ...args], { env: { ...process.env, LC_ALL: "C" } });
  return success ? stdout.toString() : null;
}

function inPath(command: string): Program["isInstalled"] {
  return (path) => Bun.which(command, { PATH: path }) !== null;
}

/** Java 8 does not know `--version`, and macOS has stubs that fail. Both count as 0. */
function javaVersion(command: string, path: string): number {
  return Number(/^\S+ (\d+)/m.exec(captureOutput([command, "--version"], path) ?? "")?.[1] ?? 0);
}
