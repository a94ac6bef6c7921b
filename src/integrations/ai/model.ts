// Wraps a language model, so that each of its calls is a step.

import { nextTurn } from '../../base/async/event-loop.js';
import { type RetryPolicy, retryPolicy } from '../../base/async/retry.js';
import { clip } from '../../base/clip.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { causesOf } from '../../base/errors/retry-advice.js';
import { show } from '../../base/names.js';
import { checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import { type AiRole, isControlError, isMusterError, type Steps, servicesOf } from '../../core/adapter/index.js';
import { type Guard, isAbort, streamErrorOf, throwIfAborted, underSignal } from './aborts.js';
import { Account } from './account.js';
import { collect, generate, partsOf } from './answer.js';
import { questioner, warnIfUncached } from './cache.js';
import { CALL_OPTIONS, type CallOptions, type CallResult, callModel, type Models, modelsOf } from './call.js';
import { withUniqueIds } from './call-ids.js';
import { AnswerChunks } from './chunks.js';
import { requestDifference } from './difference.js';
import { fromExact, toExact } from './exact.js';
import { Feed } from './feed.js';
import { shownStep } from './history/model-steps.js';
import { digestsOf, keyDigest, type PromptDigests } from './identity.js';
import { ModelCallFailed } from './models/errors.js';
import type { Pipe } from './pipe.js';
import { type Answer, type Model, type ModelRequest, type Part, toolCallsIn } from './protocol.js';
import { Receipts } from './receipts.js';
import type { Session } from './session.js';
import type { ModelRecord } from './step-records.js';
import { newMessages } from './transcript.js';
import { modelStep, positionOf } from './turn.js';
import { commonUrls } from './urls.js';
import { isValid } from './validity.js';

const MAX_NAME = 24;
const MAX_LABEL = 80;

export interface ModelOptions extends CallOptions {
  /**
   * Identifies one conversation in its task, such as `refund ${order}`. Its prompt, model and tools may then change.
   * Any string. Default: the conversation is identified by its first request.
   */
  readonly key?: string;
  /**
   * Numbers the conversations of this model separately: their steps are 'model <name> 1' and so on. At most 24
   * characters.
   */
  readonly name?: string;
  /** Overrides the retry policy of the task for these calls, field by field. */
  readonly retry?: RetryPolicy;
  /**
   * Whether answers and tool results are emitted to the task's stream outside ai.stream(), as the provider sends them and
   * so before any transform. Default: false.
   */
  readonly emit?: boolean;
  /** Whether ai.stream() joins deltas that arrive within 60 ms, to save CPU time. Default: false. */
  readonly joinDeltas?: boolean;
  /** Whether the task may complete directly after a streamed call has failed. Default: false. */
  readonly optional?: boolean;
  /**
   * Replaces a tool call id that the task or the prompt has used before in the answer itself, for frameworks that need
   * unique ids. It does not apply inside ai.stream(). Default: false, so only `execute` receives another id.
   */
  readonly uniqueCallIds?: boolean;
}

// Unlike Pick, this keeps a union of versions a union.
/** A model with the interface version of `M`. */
export type DurableModel<M extends Model> = { [K in keyof M as K & keyof Model]: M[K] };

export function durableModel(steps: Steps, session: Session, models: Models, options: ModelOptions): Model {
  checkModelOptions(options);
  const all = modelsOf(models, options);
  for (const model of all) checkModel(model);
  const { specificationVersion, provider, modelId } = all[0]!;
  const { context } = steps;
  const { conversations, records, calls } = session;
  warnIfUncached(context, all, options);
  for (const model of all) steps.trial?.onModel?.(model, options.prices);
  const retry = { ...steps.policy, ...options.retry };

  /** `output`: receives the answer while it arrives. */
  async function run(
    request: ModelRequest,
    isStreamed: boolean,
    output: AnswerChunks | Feed | undefined,
    receipts: Receipts | undefined,
    label: string | undefined,
  ): Promise<CallResult> {
    const abortSignal = AbortSignal.any([context.signal, request.abortSignal ?? []].flat());
    let streamed: Answer | undefined;
    const send = async (model: Model, sent: ModelRequest): Promise<Answer> => {
      streamed = undefined;
      output?.restart();
      if (!isStreamed) return generate(model, sent);
      streamed = await collect(model, sent, (part) => output?.add(part)).catch((error) => {
        // Partial text stays after an abort.
        if (output instanceof Feed && !abortSignal.aborted) output.restart();
        throw error;
      });
      return streamed;
    };
    const abortable = { ...request, abortSignal };
    const result = await callModel({ context, models, options, request: abortable, receipts, label, send });
    if (result.answer === streamed) return result;
    if (output instanceof Feed) output.restart();
    else await output?.replaceWith(partsOf(result.answer));
    return result;
  }

  /** `pipe`: set inside ai.stream(). */
  async function call(sent: ModelRequest, isStreamed: boolean, pipe?: Pipe, feed?: Feed): Promise<ModelRecord> {
    const needsAnswer = isStreamed && !options.optional;
    throwIfAborted(steps, sent.abortSignal, needsAnswer);
    await steps.recorded();
    const { request, previous, rejected } = await calls.receive(sent, keyDigest(options.key));
    const digests = digestsOf(request, all);
    const mayBeAnswer = previous === undefined && isStreamed && steps.pass() === undefined;
    const supplied = mayBeAnswer && session.answerKey ? await steps.holding(session.answerKey.take()) : undefined;
    const turn = previous
      ? conversations.continue(previous.turn, request, digests, previous.isPast)
      : await conversations.begin(request, digests, { ...options, key: options.key ?? supplied });
    const position = positionOf(turn);
    feed?.place(position);
    const emits = context.kind === 'task' && pipe === undefined && options.emit === true;
    const isAside = calls.earlier !== undefined && !isStreamed && steps.pass() === undefined;
    const kept = isAside ? calls.earlier!.takeResponse(digests.request) : undefined;
    const label = labelOf(options, steps);
    let receipts: Receipts | undefined;
    const act = async (guard: Guard): Promise<ModelRecord> => {
      receipts = Receipts.of(context);
      try {
        const output = emits ? new AnswerChunks(steps, position) : feed;
        const result = kept ?? (await guard(() => run(request, isStreamed, output, receipts, label)));
        const deltas = feed?.deltaLengths();
        const claimed = session.callIds.claim(result.answer);
        const replacesIds = options.uniqueCallIds === true && feed === undefined;
        const answer = replacesIds ? withUniqueIds(result.answer, claimed, request, position) : result.answer;
        if (answer !== result.answer && output instanceof AnswerChunks) await output.replaceWith(partsOf(answer));
        const reusedIds = replacesIds ? [] : claimed;
        return toExact({
          ...result,
          answer,
          prompt: turn.prompt,
          messages: newMessages(request.prompt, digests.instructions !== session.instructions),
          ...(rejected && { rejected }),
          ...(reusedIds.length > 0 && { reusedIds }),
          ...(emits && { emitted: true }),
          ...(isAside && { aside: true }),
          ...(deltas && { deltas }),
        });
      } catch (error) {
        throw withDigests(error, turn.prompt);
      }
    };
    const step = modelStep(position);
    const failed = (error: unknown): never => {
      if (needsAnswer && !isAbort(error)) session.failedStreams.set(step, { modelId, error });
      throw forCaller(steps, step, modelId, error);
    };
    const role: AiRole = {
      of: 'model',
      label,
      identity: turn.identity,
      request: digests.request,
      // Otherwise the attempt would keep the prompt of every round in memory.
      call: steps.trial && { request, models: all },
    };
    const entry = steps.trial && turn.round === 1 ? steps.ended(step) : undefined;
    const difference = entry && requestDifference(entry, request.prompt, digests);
    if (difference !== undefined) steps.trial!.onReused?.(step, difference);
    const begin = (guard: Guard) => steps.effect(step, () => act(guard), role, retry);
    const isReplayed = steps.ended(step) !== undefined;
    const record = fromExact(await underSignal(steps, step, request, needsAnswer, begin).catch(failed));
    receipts?.discard();
    const { answer, prompt: recorded } = record;
    const callsTools = toolCallsIn(answer.content).length > 0;
    session.instructions = recorded.instructions;
    if (turn.round === 1) records.keep(turn, callsTools);
    if (record.emitted) pipe?.skip(position);
    calls.answered(
      turn,
      sent,
      { ...record, isReplayed },
      context.kind === 'task' && !record.emitted ? pipe : undefined,
    );
    session.demands.answered(step, request, answer, forgetter(request));
    // The SDK will reject the recorded answer, which must not fail a workflow that has already used it.
    if (steps.isWorkflow && recorded.format !== digests.format && !callsTools && !isValid(request, answer))
      records.verify(step);
    return record;
  }

  /** Returns a function that removes the answers to a request from the cache. */
  function forgetter(request: ModelRequest): () => void {
    const cache = context.kind === 'task' ? Account.ofTask(context).cache(options.cache) : undefined;
    const questions = cache === undefined ? [] : all.map(questioner(request));
    return () => {
      for (const question of questions) cache!.forget(question);
    };
  }

  /** Older records of a list cover the downloaded files, and a replay must send the same. */
  async function urlsOfList(): Promise<Record<string, RegExp[]>> {
    await steps.recorded();
    return records.hasOldRecords() ? {} : commonUrls(all);
  }

  /** streamText() would turn a rejection into a part of its stream, and return the text so far as its result. */
  async function failedStream(error: unknown): Promise<{ stream: ReadableStream<Part> }> {
    const hasFailed = propertyOf(error, 'code') === 'MODEL_CALL_FAILED';
    // consumeStream() ignores even the error of a stream. The code may handle a failed call, but not ignore Muster.
    if (isControlError(error) && !hasFailed) await steps.abort(error).catch(() => undefined);
    async function* parts(): AsyncGenerator<Part> {
      if (hasFailed) {
        // Only a part reaches onError. The error of a stream would discard it while the SDK is still processing it.
        yield { type: 'error', error };
        await nextTurn();
      }
      throw streamErrorOf(error);
    }
    return { stream: ReadableStream.from(parts()) };
  }

  /** The SDK gets the answer only once it is recorded: it could not take back the text of a try that breaks off. */
  const recordedStream = (request: ModelRequest) =>
    call(request, true).then(({ answer }) => ({ stream: ReadableStream.from(partsOf(answer)) }), failedStream);

  async function pipedStream(request: ModelRequest, pipe: Pipe): Promise<{ stream: ReadableStream<Part> }> {
    const feed = new Feed(pipe, servicesOf(context.client).clock, options.joinDeltas);
    const failed = async (error: unknown): Promise<void> => {
      pipe.failure = { error };
      const isStopped = context.signal.aborted || request.abortSignal?.aborted;
      if (!isStopped) feed.restart();
      // The replay gets the recorded failure without the deltas. Muster's own errors end the attempt anyway.
      const mayContinue = !isControlError(error) || propertyOf(error, 'code') === 'MODEL_CALL_FAILED';
      const cause = feed.isBroken && mayContinue && !isStopped ? await steps.replay().catch((end) => end) : error;
      await feed.fail((await failedStream(cause)).stream);
    };
    const answered = call(request, true, pipe, feed);
    pipe.answers.push(answered);
    void answered
      .then(({ answer, deltas }) => (feed.isBroken ? steps.replay() : feed.end(answer, deltas)))
      .catch(failed);
    return { stream: await feed.stream };
  }

  return {
    specificationVersion,
    provider,
    modelId,
    get supportedUrls() {
      return all.length === 1 ? all[0]!.supportedUrls : urlsOfList();
    },
    doGenerate(request: ModelRequest) {
      // Models for images, speech and video have this method too, so only a request reveals them.
      if (!Array.isArray(request.prompt)) return Promise.reject(notLanguageModel());
      const pipe = session.pipes.current;
      return call(request, false, pipe).then(
        ({ answer }) => answer,
        (error) => {
          if (pipe !== undefined) pipe.failure = { error };
          throw error;
        },
      );
    },
    doStream(request: ModelRequest) {
      const pipe = session.pipes.current;
      return pipe === undefined ? recordedStream(request) : pipedStream(request, pipe);
    },
  };
}

/** Inside a step, the stored name of a conversation has only a digest of that step. */
function labelOf({ key, name }: ModelOptions, steps: Steps): string | undefined {
  const scoped = steps.scope() === undefined ? undefined : (name ?? shownStep(steps.run()?.step ?? steps.capability!));
  const label = key || scoped;
  return label && clip(label.replace(/\s+/g, ' '), MAX_LABEL).replace(/\p{Surrogate}/gu, '\ufffd');
}

function checkModelOptions(options: ModelOptions): void {
  const own = {
    key: true,
    name: true,
    retry: true,
    emit: true,
    joinDeltas: true,
    uniqueCallIds: true,
    optional: true,
  } as const;
  checkOptions('ai.model', options, { ...CALL_OPTIONS, ...own });
  const { key, name, retry } = options;
  if (key !== undefined && typeof key !== 'string')
    throw InvalidInput('The key of a conversation', `${show(key)} is not a string`);
  if (name !== undefined && (typeof name !== 'string' || name === '' || name.length > MAX_NAME))
    throw InvalidInput('The name of a model', `${show(name)} is not a string of 1 to ${MAX_NAME} characters`);
  validate(retryPolicy.optional(), retry, 'The retry policy of a model');
}

function checkModel(model: Model): void {
  if (['v3', 'v4'].includes(model?.specificationVersion) && typeof model.doGenerate === 'function') return;
  throw notLanguageModel();
}

function notLanguageModel(): Error {
  return InvalidInput(
    'The model',
    "it is not a language model for version 6 or 7 of the AI SDK. Pass a model object, such as openai('gpt-5') or gateway('openai/gpt-5'). Call a model of another kind in a step, under context.reserve()",
  );
}

/** The error that the SDK receives for a failed step. */
export function forCaller({ context, ended }: Steps, step: string, modelId: string, error: unknown): unknown {
  if (context.signal.aborted || isMusterError(error) || isControlError(error)) return error;
  if (isAbort(error)) return propertyOf(error, 'cause');
  const attempts = ended(step)?.attempts;
  const tries = attempts === undefined ? '' : `, after ${attempts} ${attempts === 1 ? 'try' : 'tries'}`;
  // The SDK would retry the provider's own error, and so multiply the retries of the step.
  return ModelCallFailed(modelId, errorMessage(error) + tries, { cause: error });
}

/** A failed step records its error. The SDK's errors hold the whole request, where a replay needs only the digests. */
export function withoutRequest(thrown: unknown): unknown {
  for (const error of causesOf(thrown)) Reflect.deleteProperty(Object(error), 'requestBodyValues');
  return thrown;
}

function withDigests(thrown: unknown, prompt: PromptDigests): unknown {
  Reflect.defineProperty(Object(withoutRequest(thrown)), 'prompt', { value: prompt, configurable: true });
  return thrown;
}
