// A loss of Redis ends the attempt of a compensation task, and starts another, while a healthy agent may still be inside
// an `undo`. With PostgreSQL, the history records that code, and the new attempt waits for its end.
import { agentOf } from '../../../base/instances.js';
import { sleep } from '../../../base/time/clock.js';
import type { History } from '../engine/history.js';
import type { Host } from '../engine/host.js';
import { throughOutages } from '../engine/outage.js';
import { recoveryStoreOf } from '../histories/conclusions.js';
import { encodeNote, type RunningUndo } from '../histories/notes.js';

const POLL_MS = 250;
/** The code may wait for something that its ended attempt never delivers. */
export const MAX_WAIT_MS = 60_000;

/**
 * `end`: the position of the step's end. `code` calls `release` before it depends on its attempt, after which another
 * attempt does not wait for it.
 */
export async function undoAcrossLosses(
  host: Host,
  history: History,
  end: number,
  code: (release: () => Promise<void>) => unknown,
): Promise<void> {
  const { instance } = host.client;
  if (instance.backup === undefined) return void (await code(async () => undefined));
  while (await throughOutages(instance, host.signal, () => isStillRunning(host, history))) {
    await sleep(instance.ports.clock, POLL_MS);
    host.signal.throwIfAborted();
    await history.refresh();
  }
  if (history.progress.compensation.undoneEnds.has(end)) return;
  await recordUndoStart(host, history, { instance: instance.id });
  let released: Promise<void> | undefined;
  const release = (): Promise<void> => {
    released ??= history.append([encodeNote('undoing', null)]);
    return released;
  };
  try {
    await code(release);
  } catch (error) {
    await release();
    throw error;
  }
  await history.append([encodeNote('undid', end)]);
}

export function recordUndoStart({ token }: Host, history: History, by: Omit<RunningUndo, 'since'>): Promise<void> {
  // A token is the time of its attempt in µs.
  return history.append([encodeNote('undoing', { ...by, since: Math.floor(token / 1000) })]);
}

/** Whether an attempt that Redis has lost may still be inside an `undo`. */
export async function isStillRunning(
  { client: { instance }, id, token }: Host,
  { progress }: History,
): Promise<boolean> {
  const running = progress.compensation.runningUndo;
  if (running === undefined || running.call?.token === token) return false;
  const { loss, now } = await recoveryStoreOf(instance, id).check();
  if (loss === undefined || loss.at < running.since || now > loss.at + MAX_WAIT_MS) return false;
  // An HTTP agent registers again as another instance, so the registry cannot show that it has survived.
  if (running.call !== undefined) return true;
  const agent = await instance.ports.agents.find(agentOf(running.instance), running.instance);
  if (agent?.instance === running.instance && agent.status !== 'offline') return true;
  // A healthy agent registers again within its lease.
  return now < loss.at + instance.config.MUSTER_LEASE_MS;
}
