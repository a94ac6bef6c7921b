// Guards the actions that send work to a capability whose name the user has typed.
import { get } from './api.js';
import { confirmed } from './components.js';
import { isScoped } from './scope/scope.js';
import type { Page } from './types.js';

/** Asks first if no agent is known to offer it. Scoped credentials cannot read the agents, so they are always asked. */
export async function maySendTo(capability: string): Promise<boolean> {
  const path = `/agents?capability=${encodeURIComponent(capability)}&limit=1&schemas=false`;
  if (!isScoped() && (await get<Page<unknown>>(path)).items.length > 0) return true;
  const text = `No agent is known to offer '${capability}'. If the name is mistyped, the tasks will wait until you move them.`;
  return confirmed(text, 'Use this name');
}
