// The stored history of a task, for adapters that read it, also from outside an attempt. It does not load the engine.

import type { Values } from '../data/values/values.js';
import type { CoreInstance } from '../instance.js';
import type { TaskLookup } from '../queue/task/lookup.js';
import type { CoreStores } from '../stores.js';
import type { EffectStore } from '../tasks/effects/store.js';
import type { TaskListing } from '../tasks/queries/store.js';
import { type NewMessage, recordEnd, sendMessage } from '../workflows/histories/outside.js';

export { decodeValue, encodeValue } from '../workflows/engine/values.js';
export type { RecordedDecision, StepKind } from '../workflows/histories/contract.js';
export { CannotFork } from '../workflows/histories/errors.js';
export {
  type Asked,
  isInternal,
  type NodeEntry,
  type Numbered,
  questionOf,
  type StepEntry,
  type WaitEntry,
} from '../workflows/histories/history.js';
export { Progress } from '../workflows/histories/progress/progress.js';
export { readProgress } from '../workflows/histories/read-progress.js';

export interface Histories extends Pick<CoreStores, 'workflows'> {
  readonly tasks: TaskLookup & TaskListing & EffectStore;
  readonly agents: Pick<CoreStores['agents'], 'find'>;
  readonly values: Pick<Values, 'load'>;
  recordEnd(id: string): Promise<unknown>;
  sendMessage(id: string, message: NewMessage): Promise<boolean>;
}

export const historiesOf = ({ instance }: { readonly instance: CoreInstance }): Histories => ({
  workflows: instance.ports.workflows,
  tasks: instance.ports.tasks,
  agents: instance.ports.agents,
  values: instance.values,
  recordEnd: (id) => recordEnd(instance, id),
  sendMessage: (id, message) => sendMessage(instance, id, message),
});
