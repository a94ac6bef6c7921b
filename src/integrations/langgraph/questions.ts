// Asks people the questions at which a graph has stopped. Each question is a decision in the history of the task.

import { markHandled } from '../../base/async/mark-handled.js';
import { NonRetryableError } from '../../base/errors/retry-errors.js';
import { digestOf } from '../../base/json/digest.js';
import type { StepEntry } from '../../core/adapter/history.js';
import { type Context, GRAPH_STEP, type GraphSteps, MAX_CHANGES, taskOf } from '../../core/adapter/index.js';
import { refusal } from '../../core/context/running-work.js';
import { answerOf, dataSchemaOf, declines, expectsRefusal, keyOf, textOf } from './answers.js';
import type { AttemptSaver } from './attempt-saver.js';
import { QuestionRefused } from './graphs/errors.js';
import type { Question } from './invoke.js';
import { askedByOuterNode } from './refusals.js';

export interface Answered {
  readonly question: Question;
  readonly value: unknown;
  /** The reason of a refusal that the question does not expect. */
  readonly refusal?: string;
}

interface Request {
  /** Resolves when `answer` is set. */
  readonly answered: Promise<void>;
  answer?: Answered;
}

const QUESTION_STEP = `${GRAPH_STEP}question:`;
/** A note: a refusal of this question has ended the task. */
const REFUSED = 'refused ';
/** A note: whether the latest answer to this question forbids what it proposes. */
const DECLINED = 'declined ';

const positionOf = ({ id }: Question): string => `${QUESTION_STEP}${id}/`;
/** A different question at the same position is a different request. */
const ownNameOf = (question: Question): string => positionOf(question) + digestOf(textOf(question));

const ADVICE = 'compute what varies, such as the time, in an earlier node or in once()';

export class Questions {
  readonly #steps: GraphSteps;
  readonly #context: Context;
  readonly #saver: AttemptSaver;
  readonly #beganAtLevel02: boolean;
  /** By the own name of a question: the id under which level 0.2 recorded it. */
  readonly #recordedIds = new Map<string, string>();
  /** The questions that have not been withdrawn, by the name of their step. */
  readonly #requests = new Map<string, Request>();

  constructor(steps: GraphSteps, context: Context, saver: AttemptSaver) {
    this.#saver = saver;
    this.#steps = steps;
    this.#context = context;
    this.#beganAtLevel02 = taskOf(context).beganAtLevel02;
  }

  /** Asks these questions, and resolves to the answers that they have. If there are none, it withdraws all others. */
  async ask(questions: readonly Question[]): Promise<Answered[]> {
    if (questions.length === 0) return [];
    const asked = new Map(questions.map((question) => [this.#nameOf(question), question]));
    await this.#withdraw((name) => !asked.has(name) && questions.some((each) => name.startsWith(positionOf(each))));
    for (const [name, question] of asked) if (!this.#requests.has(name)) this.#request(question);
    await (await this.#steps.open()).caughtUp();
    // Any answer runs all interrupted nodes, and a refused one might no longer ask.
    for (const [name, { id }] of asked)
      if (this.#saver.notes.has(REFUSED + id)) await this.#steps.whileStopped(this.#requests.get(name)!.answered);
    const given = [...asked].flatMap(([name, question]) => {
      const { answer } = this.#requests.get(name)!;
      return answer === undefined ? [] : { ...answer, question };
    });
    await this.#requireNoRefusal(given);
    for (const { question, value } of given) {
      const isDeclined = declines(question, value);
      if (isDeclined !== this.#isDeclined(question.id)) await this.#saver.note(DECLINED + question.id, isDeclined);
    }
    // Until then, a node that receives its earlier answers again may still be on the way to its open question.
    if (given.length === 0) await this.#withdraw((name) => !asked.has(name));
    return given;
  }

  /** Reports the questions that were decided with another text, which ask() will ask again. Rejects with GRAPH_CHANGED. */
  async reportChanges(questions: readonly Question[]): Promise<void> {
    const history = await this.#steps.open();
    for (const [question, decided] of await this.#changed(questions)) {
      if (decided.length >= MAX_CHANGES) {
        // A replay then asks again.
        await history.repeat(decided.map(({ name }) => name));
        throw refusal(
          new NonRetryableError(
            `The question '${keyOf(question)}' has changed after each of ${decided.length} answers. Next: ${ADVICE}. Then replay the task if it has failed.`,
            { code: 'GRAPH_CHANGED' },
          ),
        );
      }
      this.#context.log.warn(`A question has changed, and is asked again. If that recurs, ${ADVICE}`, {
        approval: keyOf(question),
      });
    }
  }

  /** The ids of the questions that nobody has been asked yet. */
  async unasked(questions: readonly Question[]): Promise<Set<string>> {
    const { steps, waits } = (await this.#steps.open()).progress;
    const isAsked = (name: string): boolean => this.#requests.has(name) || steps.has(name) || waits.has(name);
    return new Set(questions.filter((question) => !isAsked(this.#nameOf(question))).map(({ id }) => id));
  }

  /** Resolves when a question has its answer. The task is suspended if there is none yet. */
  async answered(): Promise<void> {
    await this.#steps.whileStopped(Promise.race([...this.#requests.values()].map(({ answered }) => answered)));
    await (await this.#steps.open()).caughtUp();
  }

  /** Drops the answer to a question, which is asked again if the graph still stops there. */
  async reject(question: Question, problem: string): Promise<void> {
    this.#requests.delete(this.#nameOf(question));
    await this.#drop(question, problem);
  }

  /** Drops all decisions at the position of a question, so that ask() asks it again. */
  async reopen(question: Question): Promise<void> {
    const history = await this.#steps.open();
    const position = positionOf(this.#asRecorded(question));
    const decided = [...history.progress.steps.keys()].filter((name) => name.startsWith(position));
    for (const name of decided) this.#requests.delete(name);
    await history.repeat(decided);
  }

  /** By the id of each decided question: whether its latest decision allows what it proposes. */
  async decisions(): Promise<Map<string, boolean>> {
    const { steps } = (await this.#steps.open()).progress;
    const decided = [...steps.values()].filter(({ name }) => name.startsWith(QUESTION_STEP));
    return new Map(
      decided.map(({ name, output }) => {
        const id = name.slice(QUESTION_STEP.length).split('/')[0]!;
        return [id, output === true && !this.#isDeclined(id)];
      }),
    );
  }

  #isDeclined(id: string): boolean {
    return this.#saver.notes.get(DECLINED + id) === true;
  }

  /** Code that expects no refusal could ignore or misread it. A replay asks again. */
  async #requireNoRefusal(given: readonly Answered[]): Promise<void> {
    const refused = given.filter((answer) => answer.refusal !== undefined);
    const [first] = refused;
    if (first === undefined) return;
    for (const { question } of refused) await this.#saver.note(REFUSED + question.id, true);
    await (await this.#steps.open()).repeat(refused.map(({ question }) => this.#nameOf(question)));
    throw QuestionRefused(keyOf(first.question), first.refusal!);
  }

  /** The questions without a step of their own, each with the decisions that were made at its position. */
  async #changed(questions: readonly Question[]): Promise<[Question, StepEntry[]][]> {
    const { steps, waits } = (await this.#steps.open()).progress;
    return questions.flatMap((question): [Question, StepEntry[]][] => {
      const own = this.#nameOf(question);
      const decided = [...steps.values()].filter(({ name }) => name.startsWith(positionOf(question)));
      return decided.length === 0 || steps.has(own) || waits.has(own) ? [] : [[question, decided]];
    });
  }

  #nameOf(question: Question): string {
    return ownNameOf(this.#asRecorded(question));
  }

  #asRecorded(question: Question): Question {
    const id = this.#recordedIds.get(ownNameOf(question));
    return id === undefined ? question : { ...question, id };
  }

  /**
   * At level 0.2, the parallel calls of a ToolNode had no tasks, so their questions were recorded as those of the node.
   * Such a record applies to the only question with its text.
   */
  async findRecords(questions: readonly Question[]): Promise<void> {
    if (!this.#beganAtLevel02) return;
    const { steps, waits } = (await this.#steps.open()).progress;
    for (const question of questions) {
      if (questions.some((other) => other !== question && textOf(other) === textOf(question))) continue;
      const id = askedByOuterNode(this.#saver, question.id).find((outer) => {
        const name = ownNameOf({ ...question, id: outer });
        return steps.has(name) || waits.has(name);
      });
      if (id !== undefined) this.#recordedIds.set(ownNameOf(question), id);
    }
  }

  async #withdraw(isObsolete: (name: string) => boolean): Promise<void> {
    const history = await this.#steps.open();
    const obsolete = [...this.#requests].filter(([name]) => isObsolete(name));
    for (const [name] of obsolete) this.#requests.delete(name);
    await history.repeat(obsolete.flatMap(([name, { answer }]) => (answer === undefined ? [name] : [])));
  }

  #request(question: Question): void {
    const answered = this.#fittingAnswer(question).then((answer) => {
      request.answer = answer;
    });
    const request: Request = { answered: markHandled(answered) };
    this.#requests.set(this.#nameOf(question), request);
  }

  async #fittingAnswer(question: Question): Promise<Answered> {
    const schema = dataSchemaOf(question);
    const options = { question: textOf(question), ...(schema && { schema }) };
    const recorded = this.#asRecorded(question);
    const history = await this.#steps.open();
    for (;;) {
      const decision = await history.decision(ownNameOf(recorded), keyOf(recorded), options);
      // At level 0.2, a recorded refusal is the answer false.
      if (!decision.approved && !this.#beganAtLevel02 && !expectsRefusal(question))
        return { question, value: false, refusal: decision.comment ?? decision.outcome };
      const answer = answerOf(question, decision);
      if (
        'value' in answer &&
        answer.value === false &&
        !this.#beganAtLevel02 &&
        question.response_schema === undefined
      )
        return { question, value: false, refusal: decision.comment ?? 'the answer was false' };
      if ('value' in answer) return { question, value: answer.value };
      const release = history.hold();
      await this.#drop(question, answer.problem).finally(release);
    }
  }

  async #drop(question: Question, problem: string): Promise<void> {
    this.#context.log.warn('An answer does not fit the responseSchema of its question, which is asked again', {
      approval: keyOf(question),
      problem,
    });
    await (await this.#steps.open()).repeat([this.#nameOf(question)]);
  }
}
