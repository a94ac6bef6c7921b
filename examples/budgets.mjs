// Tasks that share a budget.
import { agent, capability, connect } from 'muster';

const ask = capability('ask').handle(async ({ question }, context) => {
  const reservation = await context.reserve({ tokens: 600 });
  // A real handler calls a model here, and settles the usage from its response.
  const left = await reservation.settle({ tokens: question.length * 50 });
  return `answered, ${left.tokens} tokens left`;
});
const research = capability('research').handle(async ({ questions }, context) => {
  const answers = [];
  for (const question of questions) {
    const task = await context.client.submit('ask', { question });
    const { output, error } = await context.client.outcome(task);
    answers.push(output ?? error.code);
  }
  return answers.join('\n');
});

await using client = await connect();
await agent('ann', [ask, research]).start(client);
const questions = ['why?', 'since when?', 'who?'];
const task = await client.submit('research', { questions }, { budget: { tokens: 1000 } });
console.log(await client.result(task));
console.log((await client.budgets.get(task)).spent);
