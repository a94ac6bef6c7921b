// Three agents decide whether a change may be merged. Two ballots are enough for a majority.
import { agent, capability, connect } from 'muster';

await using client = await connect();
const join = (name) => {
  const reviewing = capability('review').handle(() => null);
  return agent(name, reviewing).start(client);
};
const [ann, bob, cy] = [await join('ann'), await join('bob'), await join('cy')];

// The handler is called for each pending vote, and returns the agent's ballot.
await ann.client.votes.answer(() => ({ choice: 'yes', confidence: 0.9, reason: 'the tests pass' }));
await bob.client.votes.answer(async ({ question }) => ({ choice: 'yes', reason: `${question} Yes, it is small.` }));

const vote = await client.votes.open('Merge #42?', { voters: ['ann', 'bob', 'cy'], quorum: 'majority' });
const { decision, yes, no, silent, ballots } = await client.votes.result(vote);
console.log(`${decision}: ${yes} yes, ${no} no, ${silent} silent`);
for (const { voter, choice, reason } of ballots) console.log(`${voter}: ${choice}, ${reason}`);

await cy.client.votes.cast(vote, { choice: 'no' }).catch(({ code }) => console.log(`cy: ${code}`));
