// codingAgent(): a workflow whose steps are the turns of a program that speaks the Agent Client Protocol.

import { InvalidInput } from '../../base/errors/errors.js';
import { show } from '../../base/names.js';
import { plainTimes } from '../../base/time/temporal.js';
import { validate } from '../../base/validation/validate.js';
import {
  type Context,
  capability,
  type Flow,
  lessonsOf,
  MAX_OUTCOMES,
  type Workflow,
  workflow,
} from '../../core/adapter/index.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { addAmounts } from '../../core/policies/costs/rules.js';
import { branchName, diffstatOf } from '../repositories/branches.js';
import { quoted, ReferenceFailure } from '../repositories/errors.js';
import { requireIsolation } from '../repositories/isolation.js';
import { locateCommit, publishCommit } from '../repositories/source.js';
import { Checkout, type Position } from './checkout.js';
import { type CodingInput, type CodingRequest, type CodingResult, codingCapability } from './contract.js';
import { Environment } from './environment.js';
import { Meter } from './meter.js';
import { allOptions, type CodingAgentOptions, type ProgramOptions, passedOn } from './options.js';
import { outcomesAt } from './outcomes.js';
import { decisionOf } from './permissions.js';
import {
  afterDecision,
  CONTINUE,
  commitMessage,
  type Exchange,
  firstPrompt,
  withLosses,
  withRecap,
} from './prompts.js';
import { type Ending, Turn, type TurnSetup } from './turn.js';

/** The result of a turn's step. */
interface TurnRecord {
  readonly ending: Ending;
  readonly summary: string;
  readonly commit: string;
  readonly usage: Amounts;
  readonly session: NonNullable<TurnSetup['earlier']>;
  /** The paths in the checkout that git ignores. */
  readonly ignored: readonly string[];
}

/**
 * Defines a capability that has a coding agent implement a request in a git repository, and returns a commit. Muster
 * supplies no sandbox: the program runs with the permissions of this process, so its agent needs MUSTER_ISOLATION.
 */
export function codingAgent(
  name: string,
  options: CodingAgentOptions,
): Workflow<CodingInput, CodingResult, CodingRequest> {
  const program = validate(allOptions, plainTimes(options), `An option of the coding agent ${show(name)}`);
  const others = Object.entries(options).filter(([key]) => Object.hasOwn(passedOn, key));
  const { version, previous, errors, strict, ...ofCapability }: Partial<CodingAgentOptions> =
    Object.fromEntries(others);
  const { input, output } = codingCapability;
  const offer = workflow(
    capability(name, { ...codingCapability, ...ofCapability, input, output }),
    (request, flow) => new Work(request, flow, program).run(),
    { version, previous, errors, strict, renewKeys: false },
  );
  return { ...offer, checkSettings: (config) => requireIsolation(config, `The coding agent ${show(name)}`) };
}

class Work {
  readonly #input: CodingRequest;
  readonly #flow: Flow;
  readonly #context: Context;
  readonly #options: ProgramOptions;
  readonly #turns: (TurnRecord & Exchange)[] = [];
  #position!: Position;
  #branch!: string;

  constructor(input: CodingRequest, flow: Flow, options: ProgramOptions) {
    this.#input = input;
    this.#flow = flow;
    this.#context = flow.context;
    this.#options = options;
  }

  async run(): Promise<CodingResult> {
    let prompt = await this.#prepare();
    let answered: TurnSetup['answered'];
    for (let counted = 0; counted < this.#options.maxTurns;) {
      const turn = await this.#flow.step(`turn ${this.#turns.length + 1}`, () => this.#turn(prompt, answered));
      const { ending, commit } = turn;
      this.#turns.push({ ...turn, prompt });
      this.#position = { ...this.#position, latest: commit, ...(ending.kind === 'finished' && { finished: commit }) };
      [prompt, answered] = [CONTINUE, undefined];
      if (ending.kind === 'finished' || ending.kind === 'limited') counted += 1;
      if (ending.kind === 'asked') {
        const decision = await decisionOf(this.#context, ending.ask);
        [prompt, answered] = [afterDecision(ending.ask, decision), { ask: ending.ask, approved: decision.approved }];
      }
      if (ending.kind !== 'finished') continue;
      const result = await this.#publish('publish', this.#input.push);
      const next = await this.#options.next?.(result, this.#flow);
      if (next == null) {
        if (result.diffstat.files.length === 0) throw unchanged(result.summary);
        return result;
      }
      if (typeof next !== 'string' || next.trim() === '')
        throw InvalidInput("The result of the option 'next'", `${show(next)} is neither a prompt nor undefined`);
      prompt = next;
    }
    throw unfinished(await this.#publish('keep', false), this.#options.maxTurns);
  }

  /** Returns the first prompt. */
  async #prepare(): Promise<string> {
    const { request, head = 'HEAD', branch: wanted } = this.#input;
    const { base, branch, places } = await this.#flow.step('prepare', async () => {
      const branch = branchName(wanted, request, this.#flow.id);
      const { source, commit } = await locateCommit(this.#input, head, this.#context);
      const places = [source.path, source.url, this.#input.repo, this.#input.repo_url].flatMap((each) => each ?? []);
      return { branch, base: commit, places };
    });
    this.#position = { base, finished: base, latest: base };
    this.#branch = branch;
    const { learnFrom: capabilities, learnFromComments: comments } = this.#options;
    const options = { capabilities, comments, limit: MAX_OUTCOMES };
    const lessons = await lessonsOf(this.#context, options, async (outcomes) =>
      // The history of version 0.1 has no `places`, and its prompt must stay as it was.
      places === undefined
        ? outcomes
        : this.#flow.step('select the outcomes', () => outcomesAt(places, outcomes, this.#context)),
    );
    return firstPrompt(request, lessons);
  }

  async #turn(prompt: string, answered: TurnSetup['answered']): Promise<TurnRecord> {
    const [context, options, last] = [this.#context, this.#options, this.#turns.at(-1)];
    const environment = new Environment(options);
    const { source } = await locateCommit(this.#input, this.#position.base, context);
    const meter = await Meter.open(context, options);
    return Checkout.open(context, source, this.#position, async (checkout) => {
      const { hasSession, ...lost } = await checkout.restore(last?.ignored);
      const told = withLosses(prompt, lost);
      const {
        ending,
        session,
        summary: said,
      } = await new Turn({
        context,
        options,
        environment,
        meter,
        number: this.#turns.length + 1,
        subject: commitMessage(this.#input.request, ''),
        directories: checkout,
        earlier: hasSession ? last?.session : undefined,
        answered,
        prompt: (isResumed) => (isResumed ? told : withRecap(this.#turns, told)),
      }).run();
      const commit = await checkout.commit(commitMessage(this.#input.request, said));
      const submodules = (await checkout.filledSubmodules()).map(quoted).join(', ');
      const summary =
        submodules === '' ? said : `Muster has committed nothing inside the submodule ${submodules}.\n\n${said}`;
      const secret = await environment.findSecret((line) => checkout.adds(commit, line));
      if (secret !== undefined) throw leaked(secret);
      await checkout.saveCommit(commit);
      const isLast = ending.kind === 'finished' && options.next === undefined;
      const ignored = isLast ? [] : await checkout.saveForNextTurn(options.session?.paths ?? []);
      return { ending, summary, commit, usage: meter.used, session: { id: session, totals: meter.totals }, ignored };
    }).finally(() => meter.release());
  }

  /** A step of its own, so that a failure to push does not repeat the turn. */
  async #publish(step: string, pushed: boolean): Promise<CodingResult> {
    const [context, branch, turns] = [this.#context, this.#branch, this.#turns.length];
    const { base, latest: commit } = this.#position;
    const { signal } = context;
    const published = await this.#flow.step(`${step} ${turns}`, async () => {
      const { source } = await locateCommit(this.#input, base, context);
      if (commit === base) return { repo: source.path, pushed: false, diffstat: { files: [], added: 0, deleted: 0 } };
      return Checkout.open(context, source, this.#position, async ({ history: directory }) => ({
        repo: await publishCommit({ source, directory, branch, commit, signal }, pushed, context),
        pushed,
        diffstat: await diffstatOf(directory, base, commit, signal),
      }));
    });
    const usage = this.#turns.map((turn) => turn.usage).reduce(addAmounts, {});
    return { ...published, commit, base, branch, summary: this.#turns.at(-1)!.summary, turns, usage };
  }
}

function unchanged(summary: string): ReferenceFailure {
  return new ReferenceFailure('EMPTY_CHANGE', {
    why: `The coding agent changed no file, and answered ${JSON.stringify(summary.slice(-1000))}.`,
    effect: 'No commit was made.',
    next: 'Submit a request that takes its answer into account.',
  });
}

function unfinished({ repo, commit, base }: CodingResult, turns: number): ReferenceFailure {
  return new ReferenceFailure('TOO_MANY_TURNS', {
    why: `The coding agent has not finished after ${turns} ${turns === 1 ? 'turn' : 'turns'}.`,
    effect: commit === base ? 'It changed no file.' : `Its work so far is commit ${commit} in ${JSON.stringify(repo)}.`,
    next: 'Split the request, or raise `maxTurns`.',
  });
}

function leaked(variable: string): ReferenceFailure {
  return new ReferenceFailure('SECRET_IN_CHANGE', {
    why: `The coding agent wrote the value of ${quoted(variable)} into a file of the repository.`,
    effect: 'The changes of this turn were discarded.',
    next: 'Check what in the request or the repository told it to.',
  });
}
