import { agent, capability, connect } from 'muster';

const idle = (name) => capability(name).handle(() => null);
await using client = await connect();
const reviewer = await agent('reviewer', idle('review')).start(client);
const planner = await agent('planner', idle('plan')).start(client);

const answer = Promise.withResolvers();
await reviewer.client.threads.listen((message) => message.reply('All tests are green.'));
await planner.client.threads.listen(answer.resolve);
const thread = await planner.client.threads.open('Release 42', { with: ['reviewer'] });
await thread.send('Can we release?', { to: 'reviewer', type: 'question' });
console.log((await answer.promise).text);
