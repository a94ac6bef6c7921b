// One run of the refund desk: two customers, one way of running work, and the disturbances of a plan.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Chance } from 'muster/testing';
import { eventually, WITHIN_MS } from '../support/eventually.js';
import { type DisturbanceName, disturbance } from './disturbances.js';
import { openInMemory } from './installation/in-memory.js';
import type { Installation } from './installation/installation.js';
import { openOnServers } from './installation/on-servers.js';
import { Supervisor } from './installation/supervisor.js';
import {
  CUSTOMERS,
  type Customer,
  type Evidence,
  REFUNDED_ORDER,
  type Report,
  requestText,
  type Subject,
  TOKENS_PER_CALL,
  TRACKED_ORDERS,
} from './judges/evidence.js';
import { startServices } from './judges/services.js';
import { Operator, type Task } from './operator.js';
import { needsServers, type Plan } from './plan.js';
import { taskTicket } from './task-ticket.js';
import { TARGET, Timeline } from './timeline.js';
import { agentId } from './ways/desk.js';
import { WAYS } from './ways/index.js';
import type { Request, TicketView, Way } from './ways/way.js';

/** After Redis has lost writes, it grants no lock for this long. A turn of a Python graph needs one. */
const HTTP_LEASE_MS = 90_000;
const POLL_MS = 200;
/** A phase has ended after this many polls that find nothing open and nothing new. */
const QUIET_POLLS = 2;
/** Far more than any trial needs. Work that produces more evidence is in a loop. */
const MAX_ENTRIES = 500;
const TICKET_BUDGET = 2.5 * TOKENS_PER_CALL;

interface Ticket extends Request {
  readonly view: TicketView;
  report?: Report;
}

export class Trial {
  readonly evidence: Evidence = [];
  /** In a pair, one disturbance can end the work before the other happens. */
  readonly struck = new Set<DisturbanceName>();
  readonly timeline = new Timeline();
  readonly chance: Chance;
  installation!: Installation;
  supervisor!: Supervisor;
  operator!: Operator;
  readonly #plan: Plan;
  readonly #way: Way;
  readonly #rolledBackFor = new Set<string>();
  readonly #folder = mkdtempSync(join(tmpdir(), 'muster-promises-'));
  readonly #approvesOther: boolean;
  readonly #keys = new Map<Customer, string>();
  readonly #tickets: Ticket[] = [];
  readonly #cleanups: (() => unknown)[] = [() => rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 })];
  #hasStalled = false;

  constructor(plan: Plan) {
    this.#plan = plan;
    this.#way = WAYS[plan.way]();
    this.chance = new Chance(plan.seed);
    this.#approvesOther = this.chance.hit(0.5) && plan.disturbances.length > 0;
  }

  /** Rejects only if the trial could not be carried out. Broken promises are in the evidence. */
  async run(): Promise<void> {
    const errors: unknown[] = [];
    const attempt = (action: () => unknown) =>
      Promise.resolve()
        .then(action)
        .catch((error) => errors.push(error));
    await attempt(() => this.#setUp().then(() => this.#serveCustomers()));
    for (const cleanup of this.#cleanups.toReversed()) await attempt(cleanup);
    if (errors.length > 0) throw errors[0];
    if (this.#plan.disturbances.length > 0 && this.struck.size === 0) throw new Error('No disturbance happened.');
  }

  async cancel(customer: Customer, wasIdle: boolean): Promise<void> {
    const ticket = this.#tickets.find((each) => each.customer === customer)!;
    // Only a ticket that has ended may decline.
    if ((await ticket.view.cancel()) || (await ticket.view.report()).status === 'open')
      this.evidence.push({ kind: 'cancellation', customer, wasIdle });
  }

  /** Starts release 2 beside release 1, and resolves once it is the newest. */
  async deployBeside(): Promise<void> {
    const { installation, supervisor } = this;
    const setup = { ...supervisor.setup, release: 2, releaseName: 'r2' } as const;
    supervisor.beside = new Supervisor(installation, this.#plan.way, setup);
    await supervisor.beside.untilStarted();
    if (this.#way.coordinator !== undefined) await this.#startCoordinator(setup);
    await eventually(
      () => installation.client.instance.ports.releases.all().catch(() => []),
      (releases) => releases.some(({ name }) => name === 'r2'),
    );
  }

  async #setUp(): Promise<void> {
    const { way, disturbances } = this.#plan;
    const order = () => ({ account: String(this.chance.from(1e9, 3e9)), usd: this.chance.from(20, 900) });
    const services = await startServices(this.evidence, { acme: order(), globex: order() }, this.timeline);
    this.#cleanups.push(services.close);
    this.installation = await (needsServers(this.#plan) ? openOnServers : openInMemory)(this.#folder, way);
    this.#cleanups.push(this.installation.close);
    const { api } = this.installation;
    this.operator = new Operator(api);
    this.supervisor = new Supervisor(this.installation, way, {
      api,
      services: services.url,
      release: 1,
      modelTimeoutMs: WITHIN_MS,
    });
    this.#cleanups.push(() => this.supervisor.kill());

    for (const { name, moment } of disturbances) disturbance(name).prepare(this, moment, () => this.struck.add(name));
    for (const customer of CUSTOMERS) this.#keys.set(customer, await this.operator.createTenant(customer));
  }

  async #serveCustomers(): Promise<void> {
    for (const customer of CUSTOMERS) await this.#open(customer, 'refund', REFUNDED_ORDER);
    await this.timeline.reach('queued');
    await this.#startCoordinator();
    await this.#settle();
    await this.timeline.reach('ended');
    await this.#settle();

    const ticket = this.#tickets.find(({ customer }) => customer === TARGET)!;
    const isServed = ticket.report?.status === 'completed' && ticket.report.text.includes('REFUND');
    if (this.#way.remembers && !isServed) await this.#send(ticket).then(() => this.#settle());
    await this.timeline.reach('asked again');
    await this.#settle();
    if (this.#hasStalled) return;

    // Only budgets end these tickets early: the tenant's for the target, and the ticket's own for the other customer.
    for (const order of TRACKED_ORDERS) await this.#open(TARGET, 'track', order);
    await this.#open('globex', 'track', REFUNDED_ORDER, { tokens: TICKET_BUDGET });
    await this.#settle();
    for (const customer of CUSTOMERS)
      this.evidence.push({ kind: 'charge', customer, tokens: await this.operator.chargedTokens(customer) });
  }

  async #startCoordinator(setup = this.supervisor.setup): Promise<void> {
    const coordinator = await this.#way.coordinator?.(
      await this.installation.connect(agentId(setup, 'coordinator')),
      setup,
    );
    this.#cleanups.push(() => coordinator?.stop());
  }

  async #open(customer: Customer, subject: Subject, order: number, budget?: Request['budget']): Promise<void> {
    const request = {
      customer,
      subject,
      name: `${subject}-${order}`,
      text: requestText(customer, subject, order),
      budget,
    };
    const { api, client } = this.installation;
    const view =
      this.#way.open?.(client, request) ??
      taskTicket(this.#way, request, { api, key: this.#keys.get(customer)!, folder: this.#folder });
    const ticket = { ...request, view };
    this.#tickets.push(ticket);
    await this.#send(ticket);
  }

  async #send(ticket: Ticket): Promise<void> {
    const { customer, subject, budget } = ticket;
    this.evidence.push({ kind: 'request', customer, subject, budget: budget?.tokens });
    ticket.report = undefined;
    await ticket.view.send();
  }

  /** Keeps an agent running and answers questions, until all work has ended or has stalled. */
  async #settle(): Promise<void> {
    const isRewound = this.#plan.disturbances.some(({ name }) => name === 'redis-rewound');
    const patienceMs = WITHIN_MS + (isRewound ? HTTP_LEASE_MS : 0);
    let entries = -1;
    let progressAt = 0;
    for (let quiet = 0; quiet < QUIET_POLLS && !this.#hasStalled; await delay(POLL_MS)) {
      await this.supervisor.ensureRunning();
      this.installation.virtualTime?.hurry();
      const open = await this.operator.openTasks();
      await this.#answerQuestions(open);
      await this.#rollBackForHeld(open);
      const isIdle = !this.timeline.isBusy() && open.length === 0 && (await this.#readReports());
      const hasProgressed = this.evidence.length > entries;
      entries = this.evidence.length;
      quiet = isIdle && !hasProgressed ? quiet + 1 : 0;
      if (hasProgressed) progressAt = performance.now();
      if (performance.now() - progressAt > patienceMs || entries > MAX_ENTRIES) await this.#recordStall();
    }
  }

  /** A person takes longer than an agent keeps a task in memory, so only the questions of suspended tasks are answered. */
  async #answerQuestions(open: readonly Task[]): Promise<void> {
    const suspended = open.filter(({ status }) => status === 'suspended');
    if (suspended.length === 0) return;
    for (const asked of await this.operator.questions()) {
      const task = suspended.find(({ id }) => id === asked.task);
      if (task === undefined) continue;
      const isTarget = asked.tenant === TARGET;
      const isApproved = isTarget || this.#approvesOther;
      if (isTarget) await this.#reachApproval(open.find(({ id }) => id === task.root) ?? task);
      this.evidence.push({ kind: 'decision', question: asked.question, isApproved });
      if (this.#way.takesAnswers) await this.operator.decide(asked, true, isApproved);
      else await this.operator.decide(asked, isApproved);
      if (isTarget) await this.timeline.reach('approved');
    }
  }

  /**
   * A workflow that has paid under one release is held by the other, whose question names another account. The operator
   * follows the advice of `why`, once per task. Any other hold stalls the trial.
   */
  async #rollBackForHeld(open: readonly Task[]): Promise<void> {
    if (!this.#plan.disturbances.some(({ name }) => name === 'deploy')) return;
    if (open.some(({ id }) => this.#rolledBackFor.has(id))) return;
    for (const { id } of open.filter(({ status }) => status === 'retrying')) {
      if (!/WORKFLOW_HELD.*asks another question/.test((await this.operator.why(id)).sentence)) continue;
      const { supervisor } = this;
      this.#rolledBackFor.add(id);
      supervisor.setup = { ...supervisor.setup, release: supervisor.setup.release === 1 ? 2 : 1 };
      await supervisor.stop();
      return;
    }
  }

  async #reachApproval({ id }: Task): Promise<void> {
    // While a disturbance lasts, the ticket may wait for something else.
    if (!this.timeline.isBusy())
      this.evidence.push({ kind: 'wait', cause: 'approval', why: (await this.operator.why(id)).sentence });
    await this.timeline.reach('approval');
  }

  /** Resolves to whether all tickets have ended. */
  async #readReports(): Promise<boolean> {
    for (const ticket of this.#tickets) {
      const report = await ticket.view.report();
      if (JSON.stringify(report) === JSON.stringify(ticket.report)) continue;
      ticket.report = report;
      this.evidence.push({ kind: 'report', customer: ticket.customer, subject: ticket.subject, ...report });
    }
    return this.#tickets.every(({ report }) => report!.status !== 'open');
  }

  async #recordStall(): Promise<void> {
    this.evidence.push({
      kind: 'stall',
      why: (await this.operator.explainAll()) || 'A ticket is open, but no task is.',
    });
    this.#hasStalled = true;
    await this.#readReports();
  }
}
