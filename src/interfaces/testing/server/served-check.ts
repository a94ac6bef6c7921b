// Checks workflows whose code runs in another process: serves the HTTP API over each sandbox, and has that process
// offer them there. Its side is clients/python/src/muster/_check.py.
import { z } from 'zod';
import { inBackground } from '../../../base/async/service.js';
import { InvalidInput, NotSupported } from '../../../base/errors/errors.js';
import { name } from '../../../base/names.js';
import { type Cancel, systemClock } from '../../../base/time/clock.js';
import { ApiKeys } from '../../../core/access/api-keys.js';
import { openAccess } from '../../../core/access/open.js';
import type { RecordSource } from '../../../core/workflows/histories/record.js';
import { type CheckRecordsOptions, checkCode } from '../../../integrations/changes/check.js';
import type { CheckReport } from '../../../integrations/changes/contract.js';
import type { Code, Sandbox } from '../../../integrations/changes/sandbox.js';
import { startApi } from '../../api/api.js';

/** One event loop runs them all, and a workflow that waits for it too long counts as stuck. */
const MAX_CONCURRENCY = 50;
/** Longer than a check waits for one workflow. */
const MAX_SILENCE_MS = 60_000;

/** By type: its versions, the current one first. */
export const offeredVersions = z.record(name, z.array(name).min(1));

export interface RemoteWorkflows {
  readonly versions: z.output<typeof offeredVersions>;
  /** Resolves once the process offers its workflows in this sandbox, and in no other. null: in none. */
  offer(
    sandbox: { readonly url: string; readonly api_key: string; readonly concurrency: number } | null,
  ): Promise<void>;
  /** The process no longer responds. */
  onStuck?(): void;
}

export async function checkRemote(
  remote: RemoteWorkflows,
  source: RecordSource,
  options: CheckRecordsOptions = {},
): Promise<CheckReport> {
  const versions = new Map(Object.entries(remote.versions));
  if (versions.size === 0)
    throw InvalidInput('The code', 'it has no workflow. Plain handlers cannot be replayed safely');
  const stuck = new AbortController();
  const onStuck = (): void => {
    stuck.abort(
      NotSupported(
        `The code has not responded for ${MAX_SILENCE_MS / 1000} s, so it cannot be checked`,
        'Move blocking calls and endless loops outside steps into a step',
      ),
    );
    remote.onStuck?.();
  };
  const code: Code = { versions, start: (sandbox, concurrency) => serve(sandbox, concurrency, remote, onStuck) };
  const signal = AbortSignal.any([stuck.signal, options.signal ?? []].flat());
  return checkCode(code, source, { ...options, signal }).catch((error) => {
    throw signal.aborted ? signal.reason : error;
  });
}

/** `onStuck`: called if no workflow takes a turn for a minute. */
export async function serve(
  { client, cases }: Sandbox,
  concurrency: number,
  remote: Pick<RemoteWorkflows, 'offer'>,
  onStuck: () => void = () => undefined,
): ReturnType<Code['start']> {
  const { ports, config, emitter } = client.instance;
  const { apiKeys: store, journal, clock, names, tasks } = ports;
  // The sandbox has copies of real data, which other users of this machine must not read.
  const authenticator = openAccess(config, store, clock, false);
  const keys = new ApiKeys({ store, journal, clock, names, actor: 'check' });
  const { key } = await keys.create({ label: 'check', role: 'admin' });
  const api = await startApi(client, { host: '127.0.0.1', port: 0, authenticator });

  let cancelWatchdog: Cancel = systemClock.after(MAX_SILENCE_MS, onStuck);
  const off = emitter.on((event) => {
    if (event.event === 'http.served' && event.operation === 'takeTurn') {
      cancelWatchdog();
      cancelWatchdog = systemClock.after(MAX_SILENCE_MS, onStuck);
    }
    // An agent can fail an attempt without a turn, so the engine does not notice it. The sandbox reports a dead task.
    if (event.event !== 'task.retrying' && event.event !== 'task.put_off') return;
    const ending = tasks.find(event.task).then((task) => cases.get(event.task)?.onEnded({ error: task?.error }));
    inBackground(emitter, 'end the check of a workflow', ending);
  });
  const close = async (): Promise<void> => {
    off();
    cancelWatchdog();
    const stopped = api.stop();
    api.app.server.closeAllConnections();
    await stopped;
  };
  try {
    await remote.offer({ url: api.url, api_key: key, concurrency: Math.min(concurrency, MAX_CONCURRENCY) });
  } catch (error) {
    await close();
    throw error;
  }
  return { stop: () => remote.offer(null).finally(close) };
}
