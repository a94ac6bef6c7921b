/**
 * The `.muster` folder in the working directory, owned by one `muster up` or `muster demo` at a time. The owner writes
 * its server addresses there for commands in other terminals. Files left by a killed owner are replaced.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MusterError } from '../../../base/errors/muster-error.js';
import { SETTINGS_DIRECTORY, settingsPath } from '../../../base/process/settings-file.js';
import { identify, isRunning, type ProcessIdentity } from '../../local/leftover-processes.js';

/** The content of `.muster/env.json`. */
export interface FolderSettings {
  readonly AMQP_URL: string;
  readonly REDIS_URL: string;
  readonly MUSTER_POSTGRES_URL?: string | undefined;
  readonly MUSTER_PREFIX: string;
  readonly pid: number;
  /** The address of /metrics. */
  readonly metrics: string | undefined;
  /** The address of the HTTP API. */
  readonly api: string | undefined;
}

export interface FolderClaim {
  /** The path of `.muster`. */
  readonly path: string;
  /** Writes the addresses, for commands in other terminals. */
  writeSettings(settings: FolderSettings): void;
  /** Removes the addresses and gives up ownership. Idempotent. */
  release(): void;
}

const OWNER = 'owner.json';
type Owner = ProcessIdentity & { readonly command: string };

/** Makes this process the owner of `<directory>/.muster`. Throws ALREADY_RUNNING if another process owns it. */
export function claimFolder(directory: string, command: string): FolderClaim {
  const path = join(directory, SETTINGS_DIRECTORY);
  const ownerFile = join(path, OWNER);
  const settingsFile = settingsPath(directory);
  makeFolder(path);
  const before = readOwner(ownerFile);
  if (before !== undefined && isRunning(before)) throw alreadyRunning(before, directory);
  // Remove the files of a killed owner, so that commands do not use its addresses.
  rmSync(settingsFile, { force: true });
  rmSync(ownerFile, { force: true });
  const owner: Owner = { ...identify(process.pid), command };
  try {
    writeFileSync(ownerFile, JSON.stringify(owner), { mode: 0o600, flag: 'wx' });
  } catch (error) {
    const other = readOwner(ownerFile);
    if (other === undefined) throw error;
    throw alreadyRunning(other, directory);
  }
  let isOwner = true;
  return {
    path,
    writeSettings(settings) {
      // Write and rename, so that no command reads a partial file.
      const draft = `${settingsFile}.new`;
      writeFileSync(draft, `${JSON.stringify(settings, undefined, 2)}\n`, { mode: 0o600 });
      renameSync(draft, settingsFile);
    },
    release() {
      if (!isOwner) return;
      isOwner = false;
      rmSync(settingsFile, { force: true });
      rmSync(ownerFile, { force: true });
    },
  };
}

const MAX_DEMOS = 5;
const DEMO_FOLDER = /^\d{4}-\d\d-\d\dT\d\d-\d\d-\d\dZ(-\d+)?$/;

/**
 * Creates a folder for a demo's results, such as `.muster/demo/2026-11-21T09-30-00Z`, and removes the oldest ones.
 * `path` is the path of `.muster`.
 */
export function newDemoFolder(path: string, now: Date): string {
  const all = join(path, 'demo');
  const stamp = now.toISOString().slice(0, 19).replaceAll(':', '-');
  let folder = join(all, `${stamp}Z`);
  for (let n = 2; existsSync(folder); n++) folder = join(all, `${stamp}Z-${n}`);
  mkdirSync(folder, { recursive: true });
  const demos = readdirSync(all).filter((name) => DEMO_FOLDER.test(name));
  for (const old of demos.sort().slice(0, -MAX_DEMOS)) {
    try {
      rmSync(join(all, old), { recursive: true, force: true });
    } catch {
      // It has files that this user cannot remove. The next demo tries again.
    }
  }
  return folder;
}

function makeFolder(path: string): void {
  try {
    mkdirSync(path, { recursive: true, mode: 0o700 });
    // The folder holds passwords and data, which must not be committed with the user's project.
    writeFileSync(join(path, '.gitignore'), '*\n');
  } catch (cause) {
    throw new MusterError(
      'FOLDER_NOT_WRITABLE',
      { status: 500, retryable: false },
      `${path} cannot be written (${(cause as Error).message}), so nothing was started. Next: run this in a folder that you can write to.`,
      { cause },
    );
  }
}

function readOwner(file: string): Owner | undefined {
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as Owner;
  } catch {
    // Missing or incomplete: the owner is unknown, and the folder counts as free.
    return undefined;
  }
}

function alreadyRunning(owner: Owner, directory: string): MusterError {
  return new MusterError(
    'ALREADY_RUNNING',
    { status: 409, retryable: false },
    `Process ${owner.pid} (${owner.command}) is already running in ${directory}, so nothing was started. ` +
      `Next: use that fleet, stop it (\`kill ${owner.pid}\`), or change to another folder.`,
    { details: { pid: owner.pid } },
  );
}
