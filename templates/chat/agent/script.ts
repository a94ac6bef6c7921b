// Stands in for a model by matching keywords. Delete it when you use a real one.
import type { ScriptedReply, ScriptedRequest } from 'muster/testing';
import type { findOrder, trackParcel } from '../lib/shop.ts';

const HELP =
  'I am a script, not a real model. Ask me where order 1001 is, for a refund of order 1002, or about returns.';
const RETURNS = `You can return any item within 30 days of its delivery, and you do not have to give a reason. Put it back into its \
box, attach the label that came with the parcel, and take it to any post office. We pay for the postage.

When the parcel reaches our warehouse, we check the item and refund its full price to the card that you paid with. That usually takes \
three working days. If an item arrived broken, keep it, and just ask me for a refund.`;

const call = (name: string, input: object, text?: string): ScriptedReply => ({ text, toolCalls: [{ name, input }] });

export function script({ text, tools, toolResults }: ScriptedRequest): ScriptedReply {
  const last = toolResults.at(-1);
  if (last?.isError && /already/.test(String(last.output))) return 'That order has already been refunded.';
  if (last?.isError) return last.name === 'refund' ? 'I have not refunded anything.' : 'Sorry, I could not find that.';
  if (tools.includes('track')) {
    if (last === undefined) return call('track', { parcel: text });
    const { parcel, location, arrives } = last.output as ReturnType<typeof trackParcel>;
    return `Parcel ${parcel} is at ${location}, and arrives ${arrives}.`;
  }
  if (last?.name === 'refund') return 'Done. The money will be back on your card within three days.';
  if (last?.name === 'shipping') return `Good news from our shipping team. ${last.output}`;
  if (last?.name === 'lookUpOrder') {
    const { id, item, usd, parcel } = last.output as ReturnType<typeof findOrder>;
    if (/refund/i.test(text)) return call('refund', { order: id, usd }, `I can refund your ${item.toLowerCase()}.`);
    return call('shipping', { parcel });
  }
  const [order] = /\d+/.exec(text) ?? [];
  if (order !== undefined) return call('lookUpOrder', { order }, 'Let me look that up.');
  if (/\bfail\b/i.test(text)) throw Object.assign(new Error('The script was asked to fail.'), { statusCode: 400 });
  return /return/i.test(text) ? RETURNS : HELP;
}
