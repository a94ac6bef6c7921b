// The `muster-notice` response header: the submission was accepted, but no agent offers one of its capabilities.
import type { Instance } from '../../app/instance.js';
import { unofferedOf } from '../../core/queue/deliver/rules/unoffered.js';
import { unofferedText } from '../../core/queue/task/events.js';

export const NOTICE_HEADER = {
  'muster-notice':
    'Present if no agent offers a submitted capability yet. Names the capability and similar ones that are offered.',
} as const;

/** A header rather than a body field, because clients generated from the OpenAPI document reject unknown fields. */
export async function noticeHeader(
  instance: Instance,
  capabilities: Iterable<string>,
): Promise<Record<string, string>> {
  try {
    const registry = await instance.agents();
    const missing = [...new Set(capabilities)].filter((name) => !registry.isOffered(name));
    if (missing.length === 0) return {};
    const [first, ...more] = unofferedOf(missing, registry.all());
    if (first === undefined) return {};
    const others = more.length === 0 ? '' : ` (and ${more.length} more of its capabilities are not offered)`;
    return { 'muster-notice': `${unofferedText(first)}${others}` };
  } catch {
    // The submission is already stored, so an unreadable registry must not fail the request.
    return {};
  }
}
