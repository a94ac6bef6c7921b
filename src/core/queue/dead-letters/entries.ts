// What one dead letter adds to the indexes and counts of the store, so that a lookup, a page or a group reads no other
// dead letters. entries.lua stores it.
import { hash } from 'node:crypto';
import { clip } from '../../../base/clip.js';
import { agentOf } from '../../../base/instances.js';
import { splitTaskId } from '../../../base/names.js';
import type { DeadLetter } from './contract.js';

const MAX_MESSAGE_LENGTH = 300;

export const causeOf = ({ fingerprint, capability }: DeadLetter): string => `${fingerprint}:${capability}`;
export const capabilityIndex = (capability: string): string => `capability:${capability}`;
export const queueIndex = (queue: string): string => `queue:${queue}`;

/** The name that finds the dead letters of the descendants of a task, or of the trees that begin in a run. */
export const below = (id: string): string => `below ${id}`;

/** The name that finds the refused messages with a label. Dead tasks are found through the indexes of tasks. */
export const labeled = (name: string, value: string): string => `label ${JSON.stringify([name, value])}`;

/** Equal to name_digest() in names.lua. */
export const nameDigest = (name: string): string => hash('sha1', name).slice(0, 12);

export const countedMessage = ({ error }: DeadLetter): string => clip(error.message ?? '', MAX_MESSAGE_LENGTH);

export type Facet = 'agent' | 'version' | 'subscription';

/** 'bytes', and '<facet> <value>' for each facet. The value is empty if the dead letter has none. */
export const countersOf = (letter: DeadLetter): [field: string, amount: number][] => [
  ['bytes', letter.bytes],
  [`agent ${letter.agent === undefined ? '' : agentOf(letter.agent)}`, 1],
  [`version ${letter.agent_version ?? ''}`, 1],
  [`subscription ${letter.subscription ?? ''}`, 1],
];

export function entriesOf(letter: DeadLetter): object {
  const { task, root, position, published_as, message_id } = letter;
  const run = task === undefined ? undefined : splitTaskId(task).run;
  const ancestors = position?.ancestors ?? [];
  const above = [...ancestors, ...ancestors.slice(0, 1).map((top) => splitTaskId(top).run)];
  const labels = Object.entries((task === undefined && letter.labels) || {}).map((label) => labeled(...label));
  const names = new Set([task, run, published_as?.id, message_id, ...above.map(below), ...labels]);
  const cause = causeOf(letter);
  return {
    // First, because load.lua reads it from the start of the string.
    died_at: Date.parse(letter.died_at),
    cause,
    indexes: [cause, capabilityIndex(letter.capability), queueIndex(letter.queue)],
    names: [...names].filter((name) => name !== undefined).map(nameDigest),
    counters: countersOf(letter).filter(([, amount]) => amount > 0),
    message: countedMessage(letter),
    task,
    run,
    has_ancestry: (position ?? root) !== undefined,
  };
}
