// Stores the sites of the infrastructure agent on disk: one record per site, and the files of its releases. Every
// operation reads the record again, so an agent that has restarted knows what is live.
import { createHash, randomUUID } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { isInMemory, oldEntries, ReferenceFailure, SITES, settingsOf } from 'muster/repositories';
import type { ReferenceContext } from './context.js';
import type { Deployment } from './project/deployment.js';
import type { Shell } from './project/shell.js';
import type { SiteDirectory } from './site-directory.js';

export interface Release {
  /** The task that deployed it. If that task runs again, the new release replaces this one. */
  readonly id: string;
  readonly repo: string;
  readonly commit: string;
  /** A directory from `newHome()`, which is deleted with the release. */
  readonly home: string;
  /** A command to deploy or withdraw it has begun, and no release has been confirmed since. It may or may not be live. */
  readonly unconfirmed?: boolean | undefined;
}

export interface ServedRelease extends Release {
  /** The directory that is served. It is in `home`, or in the user's output directory. */
  readonly directory: string;
  /** A pristine copy of its files, for comparison and restoring. */
  readonly original: string;
  /** Relative to the directory. */
  readonly files: readonly string[];
  /** Where in the repository it was copied from. */
  readonly from: SiteDirectory;
}

export interface ExternalRelease extends Release {
  /** The built checkout, in which later health checks and rollbacks run. */
  readonly shell: Shell;
  readonly deployment: Deployment;
  /**
   * Whether the project's `rollback` would undo exactly this release. Such a command may go back one step, so the
   * release must have replaced a confirmed one, or none, and no other command may have run since.
   */
  readonly isUndoable?: boolean | undefined;
}

/** A stored site has at least one release, and the last one is live unless it is unconfirmed. */
export type Site =
  ServedSite | { readonly kind: 'external'; readonly name: string; readonly releases: readonly ExternalRelease[] };
export interface ServedSite {
  readonly kind: 'served';
  readonly name: string;
  readonly url: string;
  readonly releases: readonly ServedRelease[];
}

/** The release on which the next one builds, and to which it is rolled back. */
export const lastConfirmed = <R extends Pick<Release, 'unconfirmed'>>(releases: readonly R[] = []): R | undefined =>
  releases.findLast(({ unconfirmed }) => !unconfirmed);

export type StoreContext = Pick<ReferenceContext, 'client'>;

const MAX_COMMITS = 3;
/** For an installation in memory that sets no WORKSPACE_DIR. Its sites end with the process, like its tasks. */
export const TRANSIENT_SITES = join(tmpdir(), `${SITES}-${randomUUID()}`);

export class SiteStore {
  readonly directory: string;

  constructor({ client }: StoreContext) {
    const { WORKSPACE_DIR: root, MUSTER_PREFIX: prefix } = settingsOf(client);
    const isTransient = !root && isInMemory(client);
    this.directory = isTransient ? TRANSIENT_SITES : resolve(root || join(tmpdir(), 'muster'), SITES, prefix);
  }

  /** The path of a site's record, which also identifies the site within this process. */
  pathOf(name: string): string {
    return join(this.directory, `${createHash('sha256').update(name).digest('hex').slice(0, 32)}.json`);
  }

  get(name: string): Site | undefined {
    return readSite(this.pathOf(name));
  }

  /** Throws `SITE_UNREADABLE` for a damaged record, unless `onUnreadable` is given. */
  all(onUnreadable?: (error: unknown) => void): Site[] {
    const names = (unlessMissing(() => readdirSync(this.directory)) ?? []).filter((name) => name.endsWith('.json'));
    return names.flatMap((name) => {
      try {
        return readSite(join(this.directory, name)) ?? [];
      } catch (error) {
        if (onUnreadable === undefined) throw error;
        onUnreadable(error);
        return [];
      }
    });
  }

  /** Keeps the latest releases, and deletes the files of the others. A site without releases is removed. */
  async save(site: Site): Promise<void> {
    const path = this.pathOf(site.name);
    const before = readSite(path)?.releases ?? [];
    const releases = retained(site.releases);
    if (releases.length === 0) await rm(path, { force: true });
    else {
      const made = `${path}.${randomUUID()}`;
      await writeFile(made, JSON.stringify({ ...site, releases }), { flush: true });
      await rename(made, path);
    }
    for (const { home } of before) await this.discard(home);
  }

  /** A directory for the files of a new release. Also deletes those that killed or removed deployments have left. */
  async newHome(): Promise<string> {
    const place = join(this.directory, 'releases');
    await mkdir(place, { recursive: true, mode: 0o700 });
    for (const home of await oldEntries(place)) await this.discard(home);
    return mkdtemp(join(place, 'release-'));
  }

  /** Deletes a directory from `newHome()`, unless a stored release uses it. */
  async discard(home: string): Promise<void> {
    if (this.all().some(({ releases }) => releases.some((release) => release.home === home))) return;
    // Failing to delete a copy does not fail the deployment. `newHome()` tries again.
    await rm(home, { recursive: true, force: true }).catch(() => undefined);
  }
}

/** The releases of the last three commits, the one that a rollback returns to, and all that may be live. */
function retained(releases: readonly Release[]): Release[] {
  const confirmed = releases.filter(({ unconfirmed }) => !unconfirmed);
  const distinct = confirmed.filter(({ commit }, at) => commit !== confirmed[at + 1]?.commit).slice(-MAX_COMMITS);
  return releases.filter((each) => each.unconfirmed || distinct.includes(each) || each === confirmed.at(-2));
}

function readSite(path: string): Site | undefined {
  const text = unlessMissing(() => readFileSync(path, 'utf8'));
  try {
    return text === undefined ? undefined : JSON.parse(text);
  } catch (cause) {
    const explanation = {
      why: `The record of a site, ${path}, is not valid JSON.`,
      effect: 'No deployment starts, since it could replace that site.',
      next: "Restore the file, or delete it and deploy that site's live commit again.",
    };
    throw new ReferenceFailure('SITE_UNREADABLE', explanation, cause);
  }
}

function unlessMissing<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return undefined;
  }
}
