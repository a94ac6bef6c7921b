// Whose a trigger is, and which trigger a name means for a tenant.
import { type Owned, storedName } from '../../../core/queue/submit/tenant-names.js';
import type { TriggerStore } from './redis-store.js';

/** A trigger that takes its tenant from each event is shared. */
export const ownerOf = ({ task: { tenant } }: { readonly task: Owned }): Owned =>
  tenant?.includes('${') ? {} : { tenant };

export const storedTriggerName = (triggers: TriggerStore, name: string, caller: Owned): Promise<string> =>
  storedName('trigger', name, caller, async (stored) => {
    const found = await triggers.find(stored);
    return found && ownerOf(found.spec);
  });
