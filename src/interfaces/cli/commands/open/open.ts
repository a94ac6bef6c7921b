// `muster open`: opens the dashboard in a browser.
import { spawn } from 'node:child_process';
import { MusterError } from '../../../../base/errors/muster-error.js';
import { isCertificateRefused } from '../../../../base/net/unreachable.js';
import { readTaskId } from '../../input/option-values.js';
import { dashboardUrl, knownApi } from '../../output/dashboard-address.js';
import type { Output } from '../../output/output.js';
import type { Args, Options } from '../../program/command.js';

const TIMEOUT_MS = 3000;

export async function open(output: Output, [word]: Args, options: Options): Promise<void> {
  const api = knownApi();
  const url = dashboardUrl(api, word === undefined ? undefined : readTaskId(word));
  if (options.print !== true) await checkApi(api);
  output.result({ url }, () => url);
  if (options.print !== true && !(await startBrowser(url)))
    output.note('Could not start a browser. Open this URL manually.');
}

/** Rejects if no API responds, with a more useful message than a browser's connection error. */
async function checkApi(api: string): Promise<void> {
  try {
    await fetch(new URL('/healthz', dashboardUrl(api)), { signal: AbortSignal.timeout(TIMEOUT_MS), redirect: 'error' });
  } catch (cause) {
    // An untrusted certificate means that an API is listening, so leave the decision to the browser.
    if (isCertificateRefused((cause as Error).cause)) return;
    throw new MusterError(
      'API_UNREACHABLE',
      { status: 503, retryable: true },
      `The API that serves the dashboard is not responding at ${new URL(api).origin}. Next: run 'muster up' in this folder, or 'muster api'.`,
      { cause },
    );
  }
}

/** The program that opens a URL in the user's browser. */
const OPENERS: Partial<Record<NodeJS.Platform, readonly [string, ...string[]]>> = {
  darwin: ['open'],
  win32: ['rundll32', 'url.dll,FileProtocolHandler'],
};

/** Resolves to whether the opener could be started. */
function startBrowser(url: string): Promise<boolean> {
  const [program, ...words] = OPENERS[process.platform] ?? ['xdg-open'];
  return new Promise((resolve) => {
    const child = spawn(program, [...words, url], { detached: true, stdio: 'ignore' });
    child.once('error', () => resolve(false));
    child.once('spawn', () => {
      child.unref();
      resolve(true);
    });
  });
}
