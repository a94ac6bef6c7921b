// Serves a built checkout at a temporary address, and applies the checks that follow a deployment.
import { mkdir } from 'node:fs/promises';
import { ReferenceFailure } from 'muster/repositories';
import type { Command } from './project/defaults.js';
import { builtSite, noSite } from './site-directory.js';
import { siteProblems } from './site-health.js';
import { assembleSite } from './site-release.js';
import { startSite } from './site-server.js';

export interface Trial {
  readonly checkout: string;
  /** The stamps of the checkout before the build. */
  readonly unbuilt: ReadonlyMap<string, string>;
  /** As configured. */
  readonly directory: string | undefined;
  readonly build: Command | undefined;
  /** A new path for the files that are served. */
  readonly copy: string;
}

/** One sentence for each reason why a deployment of the checkout would fail or be rolled back. */
export async function siteFailures(trial: Trial, signal: AbortSignal): Promise<string[]> {
  const { checkout, unbuilt, directory, build, copy } = trial;
  let files: readonly string[];
  try {
    const place = await builtSite(checkout, unbuilt, { directory, isBuilt: build !== undefined });
    if (place === undefined) throw noSite(build?.text);
    await mkdir(copy);
    ({ files } = await assembleSite({ checkout, place: place.path, results: {}, release: copy }));
  } catch (error) {
    if (!(error instanceof ReferenceFailure)) throw error;
    return [`${error.explanation.why} ${error.explanation.next}`];
  }
  const site = await startSite(copy);
  try {
    return (await siteProblems(site.url, copy, files, signal)).map(({ path, what }) => `${path}: ${what}.`);
  } finally {
    await site.stop();
  }
}
