// Events of autonomy.
import { event } from '../../../base/telemetry/define-event.js';
import type { HumanAction } from './contract.js';

export const autonomyEvents = {
  /**
   * A person cast a ballot, decided on a task's action, or paused or restored a workflow. This counts as human
   * intervention. The event omits the person and the choice, since ballots are secret until a vote ends. See
   * docs/guides/autonomy.md.
   */
  'person.decided': event<{ readonly deed: HumanAction; readonly task?: string; readonly vote?: string }>({
    level: 'debug',
    message: (e) => `a person ${e.deed}: ${e.vote === undefined ? `task ${e.task}` : `vote ${e.vote}`}`,
  }),
};
