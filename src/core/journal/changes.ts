// Records the changes that a program makes with the SDK. Operations record their own, under the name of their caller.
import type { Names } from '../../base/time/clock.js';
import { mayAccess, type WithPermissions } from '../permissions.js';
import type { SCHEDULE_ACTIONS } from './decisions.js';
import type { Details } from './record.js';
import type { Journal } from './store.js';

type Action = (typeof SCHEDULE_ACTIONS)[number] | 'tenant.create' | 'tenant.set';
type RecorderDeps = WithPermissions & { readonly journal: Journal; readonly names: Names };

/** Call it once the change has taken effect. Rejects with STORE_UNAVAILABLE. */
export type RecordChange = (action: Action, object: string, details?: Details) => Promise<void>;

export function changeRecorder(ports: RecorderDeps, actor: string): RecordChange {
  const { journal, names } = ports;
  return async (action, object, details = {}) => {
    if (action === 'tenant.create' || action === 'tenant.set' || (await mayAccess(ports, 'journal')))
      await journal.append({ actor, action, object, outcome: 'done', details });
    // A grant of schedules does not include the journal, so a manager moves the entry there.
    else await journal.decide({ decision: { id: names.name(16), actor, action, object, details } });
  };
}
