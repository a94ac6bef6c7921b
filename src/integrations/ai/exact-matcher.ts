// Finds the record of a conversation without guessing.
//
// Invariant: a conversation is a step. Its identity is its key, or else its exact first request. A conversation without
// a record is held while a recorded one has not been reached, since it could be that one after an edit. An identity is
// unique, since only their order would tell two such conversations apart.
// Code that is not a workflow's may skip a conversation that it has finished, and send the same request for another
// subject. So only a key gives it the finished record of a conversation whose tools have run.
// clients/python/src/muster/pydantic_ai/_exact.py has the same rule.

import { clip } from '../../base/clip.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { digestOf } from '../../base/json/digest.js';
import { show } from '../../base/names.js';
import { sleep } from '../../base/time/clock.js';
import type { StepEntry } from '../../core/adapter/history.js';
import { type Steps, servicesOf } from '../../core/adapter/index.js';
import { requestDifference } from './difference.js';
import { conversationId, type Digests, isSameRequest, keyDigest, type PromptDigests, recordKey } from './identity.js';
import { twinsAmong, withImpliedKey } from './level-0.2.js';
import { callsTools, digestsIn, type PastConversation } from './past.js';
import type { ModelRequest } from './protocol.js';
import { CLAIM_MS, type Identity, type Records } from './records.js';
import type { Series } from './series.js';
import { modelStep, positionOf, type Turn } from './turn.js';

/** The first call of a conversation. */
interface Call {
  readonly series: Series;
  readonly request: ModelRequest;
  readonly prompt: PromptDigests;
  /** See Turn.identity. */
  readonly identity: string;
  readonly key: string | undefined;
}

/** How the run of the code that began a conversation has ended. */
interface Earlier {
  /** The code did something else, or failed, after the last step of the conversation. */
  readonly hasLeft: boolean;
  readonly isRetry: boolean;
}

const MAX_LABEL = 80;
const POLL_MS = 20;
const AMBIGUOUS =
  'another conversation may have the same key or request, so neither identifies this record. Name the subject of each conversation with tools, as in ai.model(model, { key: customer.id })';

export class ExactMatcher {
  readonly #steps: Steps;
  readonly #records: Records;
  /** By series and key, or else request: the conversation that has used it last. */
  readonly #latest = new Map<string, string>();
  readonly #twins = new WeakMap<Series, ReadonlySet<string>>();

  constructor(steps: Steps, records: Records) {
    this.#steps = steps;
    this.#records = records;
  }

  async begin(request: ModelRequest, digests: Digests, { key, name }: Identity): Promise<Turn> {
    const steps = this.#steps;
    const series = this.#records.series(name);
    const count = (digest: string): number => series.count(digest, steps.pass());
    const keyed = keyDigest(key);
    const prompt: PromptDigests = {
      ...digests,
      repeats: count(digests.all),
      copies: count(digests.request),
      by: steps.capability,
      name,
      ...(keyed !== undefined && { keyed, label: clip(key!, MAX_LABEL), uses: count(keyed) }),
    };
    const own = series.prefix + (keyed ?? digests.request);
    const isSecond = (keyed === undefined ? prompt.copies! : prompt.uses!) > 0;
    // Without tools, the answers to one prompt are interchangeable. Tools may act on a subject that it does not show.
    const isSample = (keyed === undefined || count(`${keyed} ${digests.all}`) > 0) && !request.tools?.length;
    const first = this.#latest.get(own);
    const mayHaveTwins = steps.beganAtLevel02 && key === undefined;
    // A workflow repeats its calls in their order, which then tells the conversations apart.
    const isNumbered = this.#records.isDeterministic;
    if (isSecond && !isSample && !isNumbered && !mayHaveTwins && !this.#hasFailed(first))
      return this.#refuse(first, key);
    const identity = digestOf([steps.capability, series.prefix, conversationId(prompt)]);
    const call = { series, request, prompt, identity, key };
    const resumed = this.#resume(call);
    if (resumed !== undefined && this.#needsKey(call, resumed, { hasLeft: true, isRetry: true }))
      return this.#holdForKey(resumed);
    const conversation = resumed ?? (await this.#find(call));
    this.#latest.set(own, conversation);
    return { conversation, round: 1, prompt, identity };
  }

  async #refuse(first: string | undefined, key: string | undefined): Promise<never> {
    // The replay of the dead letter may skip the first conversation, and begin with the second.
    if (first !== undefined && !this.#records.isDeterministic)
      await this.#steps.code(twinStep(first), async () => null);
    const same = key === undefined ? 'with tools began with the same request' : `has the same key, ${show(key)}`;
    return this.#steps.abort(
      InvalidInput(
        'The conversation',
        `another one ${same}. Call ai.model() for each conversation, with a key that names its subject, such as the customer or the number of the try`,
      ),
    );
  }

  #needsKey({ key }: Call, conversation: string, { hasLeft, isRetry }: Earlier): boolean {
    if (key !== undefined || this.#records.isDeterministic || this.#steps.beganAtLevel02) return false;
    // LangGraph requires that a node which has waited repeats its calls in their order.
    const isNode = this.#steps.pass() !== undefined && this.#steps.pass() === this.#steps.run();
    if (isNode && !isRetry) return false;
    const answers = this.#answersIn(conversation);
    if (!answers.some(callsTools) || this.#hasFailed(conversation)) return false;
    // A stop condition may have ended the loop after its tools.
    return hasLeft || !callsTools(answers.at(-1)!);
  }

  /** The mark remains when the code gains keys, since these do not say whose record it is. */
  async #holdForKey(conversation: string): Promise<never> {
    await this.#steps.code(twinStep(conversation), async () => null);
    return this.#records.hold([conversation], AMBIGUOUS);
  }

  #answersIn(conversation: string): StepEntry[] {
    const answers: StepEntry[] = [];
    for (;;) {
      const entry = this.#steps.ended(modelStep(positionOf({ conversation, round: answers.length + 1 })));
      if (entry === undefined) return answers;
      answers.push(entry);
    }
  }

  #isAmbiguous(conversation: string): boolean {
    return this.#steps.ended(twinStep(conversation)) !== undefined || this.#hasUnmarkedTwin(conversation);
  }

  /** Level 0.2 allowed equal requests with tools. Only workflow code is certain to make them again in their order. */
  #hasUnmarkedTwin(conversation: string): boolean {
    if (!this.#steps.beganAtLevel02 || this.#records.isDeterministic) return false;
    const twinsIn = ({ recorded }: Series) => twinsAmong(recorded.filter(({ name }) => !this.#hasFailed(name)));
    return this.#records.inScope().some((series) => this.#twins.getOrInsertComputed(series, twinsIn).has(conversation));
  }

  #hasFailed(conversation: string | undefined): boolean {
    return conversation !== undefined && this.#answersIn(conversation).some(({ error }) => error !== undefined);
  }

  /** The conversation that an earlier execution of the calling step began in this attempt. */
  #resume({ series, prompt }: Call): string | undefined {
    const loop = this.#records
      .earlierLoops(series)
      .find(({ turn }) => conversationId(turn.prompt) === conversationId(prompt));
    if (loop !== undefined) loop.pass = this.#steps.pass()!;
    return loop?.turn.conversation;
  }

  async #find(call: Call): Promise<string> {
    const { series, prompt } = call;
    const ordinal = series.nextOrdinal();
    const own = series.withId(prompt);
    for (const superseded of own.slice(0, -1)) series.claim(superseded);
    const named = this.#named(call);
    if (named !== undefined) return series.claim(named);
    const past = own.at(-1) ?? this.#withOtherIdentity(call, ordinal) ?? this.#withImpliedKey(call);
    if (past === undefined) return this.#add(call, ordinal);
    if (this.#isAmbiguous(past.name)) return this.#records.hold(this.#ambiguousIn(series), AMBIGUOUS);
    const isRetry = this.#steps.hasFailed;
    const hasLeft = !past.isInterrupted && (!past.isLast || isRetry);
    if (this.#needsKey(call, past.name, { hasLeft, isRetry })) return this.#holdForKey(past.name);
    series.claim(past);
    if (!past.followsUndone || (past.digests ?? prompt).all === prompt.all) return past.name;
    // Its answer rests on a result that has been undone.
    if (past.hasActed) return this.#records.stop(modelStep(past.name));
    await this.#steps.discard(modelStep(past.name), past.isLast ? undefined : true);
    return past.name;
  }

  /** The record whose own key the call has, as the error of a held task shows it. */
  #named({ series, key }: Call): PastConversation | undefined {
    if (!key?.startsWith('#')) return undefined;
    return [...series.unclaimed.values()].find(({ name, digests }) => digests && recordKey(name, digests) === key);
  }

  #withOtherIdentity({ series, prompt }: Call, ordinal: number): PastConversation | undefined {
    // The call has gained its key, or a rollback has removed it.
    const same = series
      .withMessages(prompt.messages!)
      .find(
        ({ digests }) =>
          !haveKeys(digests!, prompt) &&
          isSameRequest(digests!, prompt) &&
          (digests!.copies ?? digests!.repeats) === prompt.copies,
      );
    const inPlace = series.unclaimed.get(ordinal);
    // A call that the budget has refused has neither an identity nor an answer.
    if (same !== undefined || inPlace?.digests === undefined) return same ?? inPlace;
    const isReplaced = inPlace.followsUndone && !inPlace.hasActed && inPlace.digests.all !== prompt.all;
    return isReplaced ? inPlace : undefined;
  }

  #withImpliedKey({ series, prompt, key }: Call): PastConversation | undefined {
    return this.#steps.beganAtLevel02 ? withImpliedKey(series, { key, name: prompt.name }) : undefined;
  }

  #ambiguousIn({ unclaimed }: Series): string[] {
    return [...unclaimed.values()].flatMap(({ name }) => (this.#isAmbiguous(name) ? name : []));
  }

  async #add(call: Call, ordinal: number): Promise<string> {
    const name = call.series.add(ordinal);
    const unreached = await this.#awaitRecords(call);
    if (unreached.length === 0) return this.#records.stopped ?? name;
    return this.#records.hold(unreached, this.#difference(unreached[0]!, call));
  }

  /** Resolves to the conversations that are still unreached when the other branches of the code have stalled. */
  async #awaitRecords(call: Call): Promise<string[]> {
    const steps = this.#steps;
    const { signal, client } = steps.context;
    let unreached = this.#unreached(call);
    const poll = async (): Promise<void> => {
      for (let stalledMs = 0; unreached.length > 0 && stalledMs < CLAIM_MS; stalledMs += POLL_MS) {
        const reached = steps.reached();
        await sleep(servicesOf(client).clock, POLL_MS);
        signal.throwIfAborted();
        if (steps.reached() !== reached) stalledMs = 0;
        unreached = this.#unreached(call);
      }
    };
    if (unreached.length > 0) await steps.holding(poll());
    return unreached;
  }

  /** Those of the call's own series come first. */
  #unreached({ series: own, prompt, identity }: Call): string[] {
    const names = [...new Set([own, ...this.#records.inScope()])].flatMap((series) => [
      ...[...series.unclaimed.values()].flatMap((past) => (this.#maySkip(series, past, prompt) ? [] : past.name)),
      ...this.#records
        .earlierLoops(series)
        .flatMap(({ turn, callsTools }) => (callsTools && !haveKeys(turn.prompt, prompt) ? turn.conversation : [])),
    ]);
    if (names.length === 0) return names;
    // A call that has started beside a conversation is no edit of it, and the replay may be waiting for its end.
    const { starts } = this.#steps.progress().code;
    const start = [...starts.values()].findLast((each) => each.identity === identity);
    return names.filter((name) => {
      const other = starts.get(modelStep(name));
      return !start || !other || (other.number > start.number && other.target !== start.target);
    });
  }

  /** The retry of a handler or a step may omit finished work, if the new conversation cannot repeat its tools. */
  #maySkip(series: Series, past: PastConversation, prompt: PromptDigests): boolean {
    if (!past.isAnswered || (past.followsUndone && !past.hasActed)) return true;
    if (this.#records.isDeterministic || this.#isAmbiguous(past.name)) return false;
    const isPassed = past.number < series.furthest;
    if (!isPassed && !this.#steps.hasFailed && this.#steps.pass() === undefined) return false;
    if (haveKeys(past.digests!, prompt)) return !past.isInterrupted;
    return !past.callsTools && (isPassed || !past.precedesApproval);
  }

  #difference(conversation: string, { request, prompt }: Call): string {
    if (this.#isAmbiguous(conversation)) return AMBIGUOUS;
    const entry = this.#steps.ended(modelStep(conversation))!;
    const recorded = digestsIn(entry)!;
    if (recorded.name !== prompt.name) return 'the names of their models differ';
    if (haveKeys(recorded, prompt))
      return `its key is ${show(recorded.label)}, and the new conversation has ${show(prompt.label)}`;
    return requestDifference(entry, request.prompt, prompt) ?? 'their order differs';
  }
}

/** Marks a conversation whose identity a second one has, or may have, too. */
const twinStep = (conversation: string): string => `check twin ${conversation}/1`;

/** Nothing but their keys can make two such conversations the same. */
const haveKeys = (a: PromptDigests, b: PromptDigests): boolean => a.keyed !== undefined && b.keyed !== undefined;
