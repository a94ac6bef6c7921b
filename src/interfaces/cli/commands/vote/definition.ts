// Defines the commands `muster vote ...`. A command without a description inherits its operation's summary.
import { type Command, collect } from '../../program/command.js';

export function registerVotes(program: Command): void {
  const vote = program.command('vote').description('let several agents or people decide a question');
  const module = () => import('./vote.js');
  const id = 'the id of the vote';
  vote
    .command('open')
    .argument('<question>', 'the question to decide')
    .description('open a vote; prints its id, or with --wait its result')
    .option(
      '-v, --voter <name>',
      'an agent, or a user as named in the journal; may be repeated (default: all live agents)',
      collect,
    )
    .option('--session <id>', 'without --voter: the session whose participants vote')
    .option('-q, --quorum <rule>', 'the rule for approval: majority (default), unanimous or threshold')
    .option('--threshold <part>', 'with --quorum threshold: the required fraction of yes votes (default: 0.7)')
    .option('--timeout <duration>', 'how long the vote stays open (default: 5m)')
    .option('--tenant <name>', 'the tenant that the vote belongs to')
    .option('--idempotency-key <key>', 'repeating the command with this key returns the same vote')
    .option('-w, --wait', 'wait for the vote to close and print its result; exit 1 if it was not approved')
    .runs(module, 'voteOpen');
  vote
    .command('cast')
    .argument('<id>', id)
    .argument('<choice>', 'yes, no or abstain')
    .description('cast your ballot; only the first one counts')
    .option('--confidence <number>', 'your confidence, from 0 to 1')
    .option('--reason <text>', 'the reason for your choice')
    .runs(module, 'voteCast');
  vote
    .command('list')
    .option('--open', 'only open votes')
    .option('-n, --limit <count>', 'maximum number to list (default: 50)')
    .runs(module, 'voteList');
  vote.command('waiting').runs(module, 'voteWaiting');
  vote.command('show').argument('<id>', id).runs(module, 'voteShow');
  vote
    .command('result')
    .argument('<id>', id)
    .description('wait for the result of a vote; exit 1 if it was not approved')
    .option('--wait-timeout <duration>', 'how long to wait (default: until the vote closes)')
    .runs(module, 'voteResult');
}
