// How the parts of a message are arranged and linked. Users and models write them, so no field is trusted. Pure functions.
import { SUBTASK } from '../../../core/data/output/markers.js';
import { isToolPart, type UiPart } from '../../../integrations/ai/web/builder.js';

export interface Placed {
  readonly part: UiPart;
  /** For a tool call: its approvals and sub-agents. */
  readonly below: UiPart[];
}

/** A custom part is the provider's own record, such as 'anthropic.message_start'. */
const UNSHOWN = ['step-start', 'custom'];
const OF_CALLS = ['data-approval', 'data-agent', SUBTASK];

/** Moves each part about a tool call under that call. Steps may use the same id: it takes the last call before it, if any. */
export function arranged(parts: readonly unknown[]): Placed[] {
  const all = parts.filter(isPart).map((part): Placed => ({ part, below: [] }));
  const calls = new Map(all.toReversed().flatMap((one) => (isToolPart(one.part) ? [[one.part.toolCallId, one]] : [])));
  return all.filter((placed) => {
    const { part } = placed;
    if (isToolPart(part)) calls.set(part.toolCallId, placed);
    const call = OF_CALLS.includes(part.type) ? calls.get(Object(part.data).toolCallId ?? part.id) : undefined;
    call?.below.push(part);
    return call === undefined && !UNSHOWN.includes(part.type);
  });
}

const isPart = (value: unknown): value is UiPart => typeof Object(value).type === 'string';

export const textOf = (value: unknown): string => (typeof value === 'string' ? value : (JSON.stringify(value) ?? ''));

/** A web address opens in a new tab. Embedded data is only downloaded, and any other URL is not a link. */
export function linkOf(url: unknown): { readonly href: string; readonly isDownload: boolean } | undefined {
  if (typeof url !== 'string') return undefined;
  const data = /^data:[^,]*?((?:;base64)?,)/i.exec(url);
  if (data !== null)
    return { href: `data:application/octet-stream${data[1]}${url.slice(data[0].length)}`, isDownload: true };
  return /^https?:\/\//i.test(url) && URL.canParse(url) ? { href: url, isDownload: false } : undefined;
}
