// The planner's workflow: plan, validate and repair, approve, run, replan after a failure, and summarize.
import { z } from 'zod';
import { errorRecord } from '../../base/errors/record.js';
import { name } from '../../base/names.js';
import { checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import { lessonsOf } from '../../core/worker/attempt/lessons.js';
import { capability } from '../../core/worker/capability.js';
import type { Flow } from '../../core/workflows/flow/flow.js';
import { workflow } from '../../core/workflows/flow/workflow.js';
import { catalogOf } from './catalog.js';
import { type Checked, checkResponse } from './check.js';
import {
  approvalKey,
  PLAN_AND_RUN,
  type PlanRequest,
  type PlanResult,
  type Proposal,
  planRequest,
  planResult,
  type StepReport,
} from './contract.js';
import { estimateCost } from './estimate.js';
import { execute, type Rules } from './execute.js';
import { type Ask, askerOf, type ModelChoice } from './model.js';
import { planPrompt, REUSE_ADVICE, repairPrompt, summaryPrompt, withShortResults } from './prompts.js';
import { VERSION_1 } from './release-0.1/version-1.js';
import { type Done, type Failed, planReuse } from './reuse.js';
import { isSkipped } from './step.js';
import { questionOf, stepsText } from './text.js';

export interface PlannerOptions extends ModelChoice {
  /** The only capabilities that plans may use. Default: all that are offered. */
  readonly capabilities?: readonly string[];
  /** Shows the model the questions and comments of earlier approvals, even those of other users. Default: false. */
  readonly learnFromComments?: boolean;
}

const MAX_REPAIRS = 2;
const STOP_CODES = ['GATE_CLOSED', 'UNTRUSTED_REFUSED'];

const RULES: Rules = { isSkipped, reuse: planReuse, reuseAdvice: REUSE_ADVICE };

const contract = capability(PLAN_AND_RUN, {
  input: planRequest,
  output: planResult,
  description: 'Has a language model plan a request in plain language, and runs the plan once it is approved',
  untrusted: 'allow',
});

export function plannerWorkflow(options: PlannerOptions) {
  checkOptions('planner', options, {
    model: true,
    modelOptions: true,
    maxOutputTokens: true,
    capabilities: true,
    learnFromComments: true,
  });
  validate(z.int().min(1).optional(), options.maxOutputTokens, 'The maxOutputTokens of the planner');
  const permitted = validate(
    z.array(name).optional(),
    options.capabilities,
    "The option 'capabilities' of the planner",
  );
  const code = (rules: Rules) => (input: PlanRequest, flow: Flow) =>
    new Request(input, flow, askerOf(flow, options), permitted, rules).run(options.learnFromComments);
  return workflow(contract, code(RULES), { version: '2', previous: [workflow(contract, code(VERSION_1))] });
}

class Request {
  readonly #input: PlanRequest;
  readonly #flow: Flow;
  readonly #ask: Ask;
  readonly #permitted: readonly string[] | undefined;
  readonly #plans: Proposal[] = [];
  readonly #steps: StepReport[] = [];
  readonly #rules: Rules;
  readonly #finished: Done[] = [];
  readonly #failed: Failed[] = [];

  constructor(input: PlanRequest, flow: Flow, ask: Ask, permitted: readonly string[] | undefined, rules: Rules) {
    this.#rules = rules;
    this.#input = input;
    this.#flow = flow;
    this.#ask = ask;
    this.#permitted = permitted;
  }

  async run(comments: boolean | undefined): Promise<PlanResult> {
    const outcomes = this.#flow.patched('recent outcomes') ? await lessonsOf(this.#flow.context, { comments }) : '';
    for (let number = 1; ; number++) {
      const plan = await this.#propose(number, outcomes);
      if (typeof plan === 'string') return this.#end(number === 1 ? 'no_plan' : 'failed', this.#withSteps(plan));
      this.#plans.push(plan);
      if (this.#input.dry_run) return this.#end('planned', plan.explanation);
      const refusal = await this.#approve(plan);
      if (refusal !== undefined) return this.#end('refused', this.#withSteps(refusal));

      const reuse = this.#rules.reuse(plan.steps, this.#finished, this.#failed);
      const { steps, finished, failed, errors } = await execute(this.#flow, number, plan.steps, this.#rules, reuse);
      this.#steps.push(...steps);
      this.#finished.push(...finished);
      this.#failed.push(...failed);
      if (steps.every(({ status }) => status !== 'failed')) return this.#end('completed', await this.#summarize());
      // No other plan can help. As a dead letter, the workflow resumes with `muster budget raise --replay`.
      const unfunded = errors.find((error) => errorRecord(error).cause?.code === 'BUDGET_SPENT');
      if (unfunded !== undefined) throw unfunded;
      if (number > this.#input.max_replans || (await this.#wasStopped(number, errors)))
        return this.#end('failed', await this.#summarize());
    }
  }

  /** The next plan, or the reason why there is none. */
  async #propose(number: number, outcomes: string): Promise<Proposal | string> {
    const flow = this.#flow;
    const { client } = flow.context;
    const { request, capabilities: requested } = this.#input;
    const catalog = await flow.step(`list capabilities #${number}`, async () =>
      catalogOf(await client.instance.ports.agents.all(), { permitted: this.#permitted, requested }),
    );
    let prompt = planPrompt(request, catalog, this.#plans, this.#steps, this.#rules.reuseAdvice, outcomes);
    for (let repairs = 0; ; repairs++) {
      const { text, ending } = await this.#ask(`plan #${number}.${repairs + 1}`, prompt);
      if (ending === 'refused') return 'The model refused to write a plan.';
      // A step, so that a running workflow keeps its verdict when an upgrade changes the rules.
      const checked = await flow.step(
        `check plan #${number}.${repairs + 1}`,
        (): Checked =>
          ending === 'truncated'
            ? { problems: ['The response reached the token limit. Write a shorter one'] }
            : checkResponse(text, catalog, (steps) => this.#rules.reuse(steps, this.#finished, this.#failed).problems),
      );
      if ('plan' in checked) {
        const { explanation, steps } = checked.plan;
        if (Object.keys(steps).length === 0) return `The model found no plan: ${explanation}`;
        const { done, repeated } = this.#rules.reuse(steps, this.#finished, this.#failed);
        const estimate = await flow.step(`estimate plan #${number}`, () => estimateCost(client, steps, done));
        return { number, explanation, steps, done, ...(repeated.length > 0 && { repeated }), estimate };
      }
      if (repairs === MAX_REPAIRS)
        return `The model's plan was still invalid after ${MAX_REPAIRS} repairs: ${checked.problems.join('; ')}.`;
      prompt = repairPrompt(prompt, text, checked.problems);
    }
  }

  /** Resolves to undefined if the plan is approved. It declares no risk, so no autonomy rule can approve it. */
  async #approve(plan: Proposal): Promise<string | undefined> {
    const flow = this.#flow;
    const shown = await flow.update(`show plan #${plan.number}`, () => ({ plan, question: questionOf(plan, flow.id) }));
    // The recorded question, so that a waiting workflow survives an upgrade that rewords it.
    const question = shown.question as string;
    const { approved, by, comment } = await flow.decision(approvalKey(plan.number), { question });
    await flow.update(`close plan #${plan.number}`, () => ({ plan }));
    if (approved) return undefined;
    return `Plan ${plan.number} did not run, because ${by ?? 'the approver'} refused it${comment ? `: ${comment}` : '.'}`;
  }

  /** Whether a task was cancelled, refused or stopped by a gate or guard. A new plan must not work around such a decision. */
  #wasStopped(number: number, errors: readonly Error[]): Promise<boolean> {
    const { client } = this.#flow.context;
    return this.#flow.step(`check failures #${number}`, async () => {
      const ids = errors.flatMap((error) => (error as { details?: { task?: string } }).details?.task ?? []);
      const tasks = await Promise.all(ids.map((id) => client.task(id)));
      return tasks.some((task) => task?.status === 'cancelled' || STOP_CODES.includes(task?.error?.code ?? ''));
    });
  }

  /** The work is done by now, so a model that fails or has no budget left must not fail the request. */
  async #summarize(): Promise<string> {
    const { signal, log } = this.#flow.context;
    try {
      const { text, ending } = await this.#ask('summary', summaryPrompt(this.#input.request, this.#steps));
      if (ending === 'complete' && text !== '') return text;
    } catch (error) {
      const { code, message } = errorRecord(error);
      if (signal.aborted || code === 'SUSPENDED') throw error;
      log.warn(`The model wrote no summary: ${message}`);
    }
    return this.#withSteps('The model wrote no summary.');
  }

  #withSteps(sentence: string): string {
    return `${sentence}\n${stepsText(this.#steps)}`.trimEnd();
  }

  #end(status: PlanResult['status'], summary: string): PlanResult {
    return { status, summary, plans: this.#plans, steps: withShortResults(this.#steps) };
  }
}
