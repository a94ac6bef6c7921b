// `client.instance` is deprecated, but released programs may submit and approve tasks through it.
import { agent, capability, connect } from '../../src/index.js';

it('submits, approves and refuses through taskCommands', async () => {
  const client = await connect({ memory: true });
  const ann = await agent(
    'ann',
    capability('work').handle(() => 'done'),
  ).start(client);
  try {
    const commands = client.instance.taskCommands;
    const origin = { traceparent: `00-${'1'.repeat(32)}-${'1'.repeat(16)}-00` };
    const single = await commands.submit({ capability: 'work' }, origin);
    await commands.submitRun({ id: 'both', tasks: [{ key: 'one', capability: 'work' }] }, origin);
    expect([await client.result(single.id), await client.result('both.one')]).toEqual(['done', 'done']);

    const held = () => client.submit('work', undefined, { requiresApproval: true });
    const [approved, refused] = [await held(), await held()];
    await commands.approve(approved.id, { by: 'bob' });
    await commands.refuse(refused.id, { by: 'bob', reason: 'No.' });
    expect([await client.result(approved), (await client.outcome(refused)).status]).toEqual(['done', 'cancelled']);
  } finally {
    await ann.stop();
    await client.close();
  }
});
