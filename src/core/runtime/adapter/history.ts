// The stored history of a task, for adapters that read it, also from outside an attempt. It does not load the engine.
import type { CoreInstance } from '../../instance.js';
import type { TaskLookup } from '../../queue/task/lookup.js';
import type { Values } from '../../queue/values/values.js';
import type { CoreStores } from '../../stores.js';
import type { EffectStore } from '../../tasks/effects/store.js';
import type { TaskListing } from '../../tasks/queries/store.js';
import { type NewMessage, recordEnd, sendMessage } from '../workflows/outside.js';

export { decodeValue, encodeValue } from '../agent/durable/values.js';
export type { RecordedDecision, StepKind } from '../workflows/contract.js';
export { CannotFork } from '../workflows/errors.js';
export {
  type Asked,
  isInternal,
  type NodeEntry,
  type Numbered,
  questionOf,
  type StepEntry,
  type WaitEntry,
} from '../workflows/history.js';
export { Progress } from '../workflows/progress/progress.js';
export { readProgress } from '../workflows/read-progress.js';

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
