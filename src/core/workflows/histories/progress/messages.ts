// The events, inbox messages and decisions that a history has received.
import { APPROVAL, EVENT } from '../../../queue/task/rules/reserved-keys.js';
import type { AnswerEntry, MessageEntry, Numbered, StepEntry } from '../history.js';

/** A wait that has expired has no output. */
export const hasReceived = (step: StepEntry | undefined): boolean =>
  step?.kind === 'event' && (step.output !== undefined || step.output_blob !== undefined);

export class Messages {
  /** By name. */
  readonly events = new Map<string, Numbered<MessageEntry>>();
  /** The latest decision on each approval, by key. */
  readonly answers = new Map<string, Numbered<AnswerEntry>>();
  /** The targets of `events` and `answers`, such as '#event:paid', in the order of their arrival. It only grows. */
  readonly arrivals: string[] = [];
  /** Approvals that have been requested before, by key. */
  readonly requested = new Set<string>();
  /** By approval that has not ended: why its last data was rejected. */
  readonly rejections = new Map<string, string>();
  /** See Notes.unread. */
  ignored: readonly string[] = [];
  readonly #posted = new Map<number, Numbered<MessageEntry>>();
  /** By inbox: the messages that no step has consumed, by position. */
  readonly #unread = new Map<string, Map<number, Numbered<MessageEntry>>>();

  /** The messages of an inbox that no step has consumed, in order. */
  unread(inbox: string): IterableIterator<Numbered<MessageEntry>> {
    return (this.#unread.get(inbox) ?? new Map()).values();
  }

  /** The same for all inboxes, followed by the events that none of `steps` has received. */
  allUnread(steps: ReadonlyMap<string, StepEntry>): Numbered<MessageEntry>[] {
    const posted = [...this.#unread.values()].flatMap((messages) => [...messages.values()]);
    const lost = this.ignored.flatMap((name) => this.#posted.get(steps.get(name)?.message ?? 0) ?? []);
    const isUnread = ({ topic }: MessageEntry): boolean =>
      !hasReceived(steps.get(topic)) || this.ignored.includes(topic);
    return [...posted, ...lost, ...[...this.events.values()].filter(isUnread)];
  }

  receive(message: Numbered<MessageEntry>): void {
    if (message.to === 'event') {
      if (!this.events.has(message.topic)) this.events.set(message.topic, message);
      this.arrivals.push(`${EVENT}:${message.topic}`);
      return;
    }
    this.#posted.set(message.number, message);
    this.#unread.getOrInsertComputed(message.topic, () => new Map()).set(message.number, message);
  }

  addAnswer(answer: Numbered<AnswerEntry>): void {
    this.answers.set(answer.key, answer);
    this.arrivals.push(`${APPROVAL}:${answer.key}`);
  }

  onEnded(step: StepEntry): void {
    this.rejections.delete(step.name);
    const message = this.#posted.get(step.message ?? 0);
    if (message !== undefined) this.#unread.get(message.topic)!.delete(message.number);
  }

  onRestored(dropped: readonly StepEntry[], events: readonly string[]): void {
    for (const name of events) this.events.delete(name);
    // The dropped steps receive their messages again.
    const returned = dropped.flatMap(({ message }) => this.#posted.get(message ?? 0) ?? []);
    for (const topic of new Set(returned.map((message) => message.topic))) {
      const all = [...returned.filter((message) => message.topic === topic), ...this.unread(topic)];
      this.#unread.set(topic, new Map(all.sort((a, b) => a.number - b.number).map((each) => [each.number, each])));
    }
  }
}
