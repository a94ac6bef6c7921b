import { connect } from 'muster';

const match = { action: 'opened', 'pull_request.author_association': ['OWNER', 'MEMBER'] };
const parameters = { repo_url: 'https://github.com/acme/shop.git', head: '${event.pull_request.head.sha}' };

await using client = await connect();
await client.triggers.set({
  name: 'pr', // POST /hooks/pr
  when: { webhook: 'github', secret_env: 'MUSTER_SECRET_GITHUB', types: ['pull_request'], match },
  task: { capability: 'pr-deployment', parameters, budget: { usd: 2 } },
});

const event = { action: 'opened', pull_request: { author_association: 'MEMBER', head: { sha: 'a1b2c3d' } } };
console.log((await client.triggers.test('pr', { event })).task.parameters);
