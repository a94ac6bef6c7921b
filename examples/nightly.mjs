// The agent of the README's DAGs. Its forge is a stand-in, which is down until it has refused five repositories.
import { agent, capability, NonRetryableError } from 'muster';

const refused = new Set();

function openPullRequest(repo, base) {
  if (refused.size < 5) {
    refused.add(repo);
    throw Object.assign(new Error('The forge is unavailable'), { status: 503 });
  }
  if (base !== (repo === 'ledger' ? 'trunk' : 'main')) throw new NonRetryableError(`${repo} has no branch '${base}'`);
  console.log(`${repo}: pull request opened`);
}

const test = capability('test').handle((_, context) => console.log(`${context.run}: tests passed`));
const openPr = capability('open-pr').handle(({ base }, context) =>
  context.breaker('forge', () => openPullRequest(context.run, base)),
);

export default agent('upgrader', [test, openPr], { concurrency: 1 });
