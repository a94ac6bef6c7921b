import { agent, capability, connect } from 'muster';

const reply = capability('reply').handle(({ text }, { attempt }) => {
  if (text === 'first' && attempt === 1) throw new Error('The model is unavailable.');
  console.log(`${text}, attempt ${attempt}`);
});

await using client = await connect();
await agent('ann', reply).start(client);
await client.submit('reply', { text: 'first' }, { orderKey: 'chat:42' });
await client.result(await client.submit('reply', { text: 'second' }, { orderKey: 'chat:42' }));
