// Asks people the questions at which a graph has stopped. Each question is a decision in the history of the task.

import type { Log } from '../agent/attempt/context.js';
import { decisionStep } from '../agent/durable/waits.js';
import { markHandled } from '../base/async/mark-handled.js';
import { digestOf } from '../base/json/digest.js';
import { type Asked, questionOf } from '../features/workflows/history.js';
import { answerOf, dataSchemaOf, keyOf, textOf } from './answers.js';
import type { Question } from './invoke.js';
import { isSameQuestion } from './same-question.js';
import { GRAPH_STEP, type GraphSteps } from './steps.js';

export interface Answered {
  readonly question: Question;
  readonly value: unknown;
}

interface Request {
  /** Resolves when `answer` is set. */
  readonly answered: Promise<void>;
  answer?: Answered;
}

const positionOf = ({ id }: Question): string => `${GRAPH_STEP}question:${id}/`;
/** A different question at the same position is a different request. */
const ownNameOf = (question: Question): string => positionOf(question) + digestOf(textOf(question));

/** The text as the history would record it, which is without secrets. */
const recordedTextOf = (question: Question): string =>
  questionOf(decisionStep('', '', { question: textOf(question) }).asked) ?? '';

export class Questions {
  readonly #steps: GraphSteps;
  readonly #log: Log;
  /** The questions at which the graph stopped last, by the name of their step. */
  readonly #requests = new Map<string, Request>();
  /** By the own name of a question: the decided step that asked it in slightly different words. */
  readonly #decided = new Map<string, { readonly name: string; readonly asked: Asked }>();

  constructor(steps: GraphSteps, log: Log) {
    this.#steps = steps;
    this.#log = log;
  }

  /** Asks these questions, withdraws other unanswered ones, and resolves to the answers that have been given. */
  async ask(questions: readonly Question[]): Promise<Answered[]> {
    if (questions.length === 0) return [];
    const execution = await this.#steps.open();
    const asked = new Map(questions.map((question) => [this.#nameOf(question), question]));
    const obsolete = [...this.#requests].filter(([name]) => !asked.has(name));
    for (const [name] of obsolete) this.#requests.delete(name);
    await execution.repeat(obsolete.flatMap(([name, { answer }]) => (answer === undefined ? [name] : [])));
    for (const [name, question] of asked) if (!this.#requests.has(name)) this.#request(question);
    return this.#given();
  }

  /**
   * Finds the decisions in the history that apply to these questions. Resolves to false if one was made at the position
   * of a question, but about another text. `earlier`: the questions of the run before.
   */
  async recognize(questions: readonly Question[], earlier: readonly Question[] = []): Promise<boolean> {
    const { steps, waits } = (await this.#steps.open()).progress;
    const isRecognized = (question: Question): boolean => {
      const own = ownNameOf(question);
      const atPosition = [...steps].filter(([name]) => name.startsWith(positionOf(question)));
      if (atPosition.length === 0 || steps.has(own) || waits.has(own)) return true;
      const text = recordedTextOf(question);
      const other = recordedTextOf(earlier.find(({ id }) => id === question.id) ?? question);
      const [name, { asked = undefined } = {}] =
        atPosition.findLast(([, { asked }]) => isSameQuestion(questionOf(asked) ?? '', text, other)) ?? [];
      if (name === undefined || asked === undefined) return false;
      this.#decided.set(own, { name, asked });
      return true;
    };
    return questions.map(isRecognized).every(Boolean);
  }

  /** Resolves to at least one answer. The task is suspended if there is none yet. */
  async next(): Promise<Answered[]> {
    await this.#steps.whileStopped(Promise.race([...this.#requests.values()].map(({ answered }) => answered)));
    return this.#given();
  }

  /** Drops the answer to a question, which is asked again if the graph still stops there. */
  async reject(question: Question, problem: string): Promise<void> {
    this.#requests.delete(this.#nameOf(question));
    await this.#drop(question, problem);
  }

  #nameOf(question: Question): string {
    const own = ownNameOf(question);
    return this.#decided.get(own)?.name ?? own;
  }

  async #given(): Promise<Answered[]> {
    await (await this.#steps.open()).caughtUp();
    return [...this.#requests.values()].flatMap(({ answer }) => answer ?? []);
  }

  #request(question: Question): void {
    const answered = this.#fittingValue(question).then((value) => {
      request.answer = { question, value };
    });
    const request: Request = { answered: markHandled(answered) };
    this.#requests.set(this.#nameOf(question), request);
  }

  async #fittingValue(question: Question): Promise<unknown> {
    const schema = dataSchemaOf(question);
    const options = { question: textOf(question), ...(schema && { schema }) };
    const own = ownNameOf(question);
    const step = { ...decisionStep(own, keyOf(question), options), ...this.#decided.get(own) };
    const execution = await this.#steps.open();
    for (;;) {
      const answer = answerOf(question, await execution.begin(step));
      if ('value' in answer) return answer.value;
      const release = execution.hold();
      await this.#drop(question, answer.problem).finally(release);
    }
  }

  async #drop(question: Question, problem: string): Promise<void> {
    this.#log.warn('An answer does not fit the responseSchema of its question, which is asked again', {
      approval: keyOf(question),
      problem,
    });
    await (await this.#steps.open()).repeat([this.#nameOf(question)]);
  }
}
