// Records agents joining and leaving in the journal. Runs on the leader; while two managers both consider themselves
// leader, an entry may appear twice.

import { inBackground, listener, type Service } from '../../base/async/service.js';
import type { CoreInstance } from '../instance.js';
import type { NewJournalEntry } from '../journal/store.js';
import type { RegistryChange } from './store.js';

export function registryJournal(instance: CoreInstance): Service {
  const { ports, emitter } = instance;
  const record = (change: RegistryChange): void => {
    const entry = instance.isLeader ? entryOf(change) : undefined;
    if (entry !== undefined) inBackground(emitter, 'journal', ports.journal.append(entry));
  };
  return listener(() => ports.agents.onChange(record));
}

function entryOf(change: RegistryChange): NewJournalEntry | undefined {
  switch (change.kind) {
    case 'joined': {
      const { agent_id, instance, version, capabilities } = change.agent;
      const names = capabilities.map(({ name }) => name);
      return by(agent_id, 'agent.join', agent_id, { instance, version, capabilities: names });
    }
    case 'left':
      return by(change.agent_id, 'agent.leave', change.agent_id, { instance: change.instance, reason: change.reason });
    default:
      return undefined;
  }
}

const by = (actor: string, action: string, object: string, details: object): NewJournalEntry => ({
  actor,
  action,
  object,
  outcome: 'done',
  details: JSON.parse(JSON.stringify(details)) as Record<string, unknown>,
});
