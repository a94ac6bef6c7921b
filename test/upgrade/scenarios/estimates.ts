// Estimated charges for model calls that have ended without reporting their usage.
import { generateText } from 'ai';
import { durable } from 'muster/ai';
import { eventually } from '../../support/eventually.js';
import type { Scenario } from './scenario.js';
import { prices, scripted } from './scripted-model.js';
import type { Stage } from './stage.js';

/** Before the upgrade, the model responds only to an abort. */
const callsModel: Scenario['workflow'] = async (flow, { hangs }) => {
  const { signal } = flow.context;
  const aborted = new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
  const oracle = scripted('oracle', () => Promise.race([hangs('call'), aborted]));
  const model = durable(flow).model(oracle, { prices });
  return (await generateText({ model, maxOutputTokens: 100, prompt: 'How long?' })).text;
};

const costsOf = ({ client, id }: Stage) => client.costs({ by: 'model', root: id });

export const estimates: Scenario[] = [
  {
    name: 'the estimated charge of a cancelled model call',
    since: '0.3.0',
    workflow: callsModel,
    async arrange(s) {
      await s.start('flow', { budget: { usd: 1 }, labels: { call: 'cancelled' } });
      await s.untilEffect('call');
      await s.client.cancel(s.id);
      const { estimated } = await eventually(
        () => costsOf(s),
        (report) => report.estimated !== undefined,
      );
      s.notes.estimated = JSON.stringify(estimated);
    },
    async check(s) {
      const estimated = JSON.parse(s.notes.estimated!);
      expect(estimated.tokens).toBeGreaterThan(100);
      expect(await costsOf(s)).toMatchObject({ total: estimated, estimated, items: [{ key: 'oracle', estimated }] });
      const daily = await s.client.costs({ by: 'capability', label: { call: 'cancelled' } });
      expect(daily).toMatchObject({ total: estimated, estimated });
      expect(await s.client.budgets.get(s.id)).toMatchObject({ spent: estimated });
    },
  },
  {
    name: 'a killed model call that is charged an estimate after the upgrade',
    since: '0.3.0',
    workflow: callsModel,
    async arrange(s) {
      await s.start('flow', { budget: { usd: 1 } });
      await s.untilEffect('call');
    },
    async check(s) {
      await s.completes('call done', ['call']);
      const { total, estimated } = await costsOf(s);
      expect(estimated?.tokens).toBeGreaterThan(100);
      expect(total.tokens).toBe(estimated!.tokens! + 100);
    },
  },
];

/** For defaults 0.3. */
export const interruptedReservation: Scenario = {
  name: 'a reservation of a killed handler that is charged as an estimate',
  since: '0.3.0',
  async handler(context, { hangs }) {
    const reservation = await context.reserve({ tokens: 400 });
    await hangs('call');
    return reservation.settle({ tokens: 300 });
  },
  async arrange(s) {
    await s.start('handler', { budget: { tokens: 1000 } });
    await s.untilEffect('call');
  },
  async check(s) {
    await s.completes({ tokens: 300 }, ['call']);
    expect(await costsOf(s)).toMatchObject({ total: { tokens: 700 }, estimated: { tokens: 400 } });
  },
};
