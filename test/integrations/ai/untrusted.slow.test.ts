// Tools of `muster/ai` that read untrusted work.
import { generateText, stepCountIs, streamText } from 'ai';
import { type Context, capability, workflow } from 'muster';
import { type Durable, durable } from 'muster/ai';
import { offer, result, start, useManualWorld, world } from '../../core/worker/manual-workflows.js';
import { scripted, toolOf } from './scripted.js';

useManualWorld();

describe.each([
  ['workflow', 'generateText'],
  ['handler', 'streamText'],
  ['workflow', 'streamText'],
  ['handler', 'generateText'],
])('in a %s with %s', (host, how) => {
  /** The model calls `read`, then `act`, and repeats their results. Resolves once a task is held. */
  async function run(read: string, act: string, untrusted?: 'ask') {
    const acted: string[] = [];
    const model = scripted(({ results }) =>
      results.length < 2 ? [[results.length === 0 ? read : act, {}]] : results.join(' | '),
    );
    const fetchPage = (context: Context) => context.markUntrusted('web').then(() => 'page');
    const browse = capability('browse', { untrusted: 'allow' }).handle((_, context) => fetchPage(context));
    const deploy = capability('deploy', { untrusted: 'ask' }).handle(() => acted.push('deploy') && 'done');
    const code = async (ai: Durable, context: Context) => {
      const own = {
        fetch: toolOf(() => fetchPage(context)),
        ask: toolOf(async () => context.client.request('any', 'browse')),
        pay: toolOf(() => acted.push('pay') && 'done'),
      };
      const tools = ai.tools(own, { capabilities: [browse, deploy] });
      const settings = { model: ai.model(model), tools, stopWhen: stepCountIs(5), prompt: 'go' };
      return (how === 'streamText' ? streamText(settings) : await generateText(settings)).text;
    };
    const assist = capability('assist', { untrusted });
    await offer(
      host === 'workflow'
        ? workflow(assist, (_, flow) => code(durable(flow), flow.context))
        : assist.handle((_, context) => code(durable(context), context)),
      browse,
      deploy,
    );
    const id = await start('assist');
    const [held] = await world.until(world.client.approvals());
    expect(acted).toEqual([]);
    return { id, held: held!.task, model, acted };
  }

  it.each(['fetch', 'ask', 'browse'])('holds a guarded capability that the model calls after %s', async (read) => {
    const { id, held, acted } = await run(read, 'deploy');
    await world.until(world.client.approve(held));
    expect([await result(id), acted]).toEqual(['page | done', ['deploy']]);
  });

  it.each(['fetch', 'ask', 'browse'])('holds a guarded loop before its model sees the result of %s', async (read) => {
    const { id, held, model, acted } = await run(read, 'pay', 'ask');
    expect([held, model.calls.length]).toEqual([id, 1]);
    await world.until(world.client.approve(held));
    expect([await result(id), acted, model.calls.length]).toEqual(['page | done', ['pay'], 3]);
  });
});

it('marks a task that gets the cached answer of a marked task', async () => {
  const model = scripted(() => 'answer');
  const ask = capability('ask').handle(async (input, context) => {
    const { prompt, isMarked } = input as { prompt: string; isMarked?: boolean };
    if (isMarked === true) await context.markUntrusted('web');
    await generateText({ model: durable(context).model(model, { cache: true }), prompt });
    return context.untrusted?.source ?? null;
  });
  await offer(ask);
  const sources = [];
  for (const input of [{ prompt: 'a' }, { prompt: 'a' }, { prompt: 'b', isMarked: true }, { prompt: 'b' }])
    sources.push(await result(await start('ask', input)));
  expect(sources).toEqual([null, null, 'web', 'web']);
});

it.each([
  ['webhook:pr', 1],
  ['chat:shop', 0],
])('for work from %s, asks %i times before a capability that the model has chosen', async (source, asked) => {
  const deploy = capability('deploy').handle(() => 'done');
  const model = scripted(({ results }) => (results.length === 0 ? [['deploy', {}]] : results.join()));
  const assist = workflow('assist', async (_, flow) => {
    const ai = durable(flow);
    const tools = ai.tools({}, { capabilities: [deploy] });
    return (await generateText({ model: ai.model(model), tools, stopWhen: stepCountIs(3), prompt: 'go' })).text;
  });
  await offer(assist, deploy);
  const outside = world.client.onBehalfOf({ traceparent: '', untrusted: { source } });
  const { id } = await world.until(outside.submit('assist'));
  await world.advance(1000);
  const held = await world.until(world.client.approvals());
  expect(held).toHaveLength(asked);
  for (const { task } of held) await world.until(world.client.approve(task));
  expect(await result(id)).toBe('done');
});
