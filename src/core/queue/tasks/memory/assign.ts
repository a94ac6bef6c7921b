// Assigns ready tasks to agents with free slots. The model of free-agents.lua and assign-ready.lua.

import { demandOf } from '../../admission/memory/agents.js';
import { tryStart } from '../../admission/memory/start.js';
import { type AgentFacts, choose } from '../../registry/agent-rules.js';
import { isSuperseded, NO_FLEET } from '../../routes/rules.js';
import { isAssignable } from '../rules/assignable.js';
import type { Assignment, Openings, ReadyTask } from '../store-types.js';
import type { Opening, TaskModel, TaskRecord } from './model.js';
import { routeOfTask } from './routes.js';

/** The part of the registry that assignment needs. */
export interface AgentView extends AgentFacts {
  isAgent(instance: string): boolean;
  /** Also true if the instance was lost or replaced, while its agent has a record. See was_registered. */
  wasAgent(instance: string): boolean;
  /** The agent's `process_id`, or else its instance. */
  processOf(instance: string): string;
  /** The agent at which a slot is reserved for the task. */
  reservedAt(id: string): string | undefined;
}

export const NO_AGENTS: AgentView = {
  fleet: NO_FLEET,
  isAgent: () => true,
  wasAgent: () => false,
  offers: () => [],
  conditionOf: () => ({ isOnline: true }),
  processOf: (instance) => instance,
  isBlocking: () => false,
  reservedAt: () => undefined,
};
const views = new WeakMap<TaskModel, AgentView>();

export function useAgents(model: TaskModel, view: AgentView): void {
  views.set(model, view);
}

/**
 * After a task finds no free slot, later tasks also go through queues for this long, so that they do not overtake it.
 */
const CROWDED_MS = 100;

export const agentsOf = (model: TaskModel): AgentView => views.get(model) ?? NO_AGENTS;

export function setOpenings(model: TaskModel, { agent, instance, capabilities }: Openings): boolean {
  if (!agentsOf(model).isAgent(instance)) return false;
  for (const { name, slots, urgent, prefetch = 0 } of capabilities) {
    const openings = model.openings.get(name) ?? new Map<string, Opening>();
    model.openings.set(name, openings.set(agent, { instance, slots, urgent, prefetch }));
  }
  return true;
}

/** The agent has left or rejoined. It takes tasks only from queues until it sets its openings again. */
export function forgetOpenings(model: TaskModel, agent: string): void {
  for (const [capability, openings] of model.openings) {
    if (openings.delete(agent) && openings.size === 0) model.openings.delete(capability);
  }
}

/** Returns undefined if the task is not assignable or no agent has a free slot. */
export function assign(model: TaskModel, record: TaskRecord): Assignment | undefined {
  const started = isAssignable(record.task) ? tryStart(model, record) : undefined;
  return typeof started === 'object' ? started : undefined;
}

export function assignReady(model: TaskModel, ready: ReadyTask[], except: ReadonlySet<string> = new Set()): void {
  ready.forEach((task, i) => {
    const assigned = except.has(task.id) ? undefined : assign(model, model.tasks.get(task.id)!);
    if (assigned !== undefined) ready[i] = { ...task, assigned };
  });
}

/**
 * An agent's load relative to its slots; 1 or more means that all are in use. undefined if it accepts no more tasks.
 */
function loadOf(running: number, slots: number, prefetch: number): number | undefined {
  if (slots === 0) return undefined;
  if (running < slots) return running / slots;
  return running < slots + prefetch ? 1 + (running - slots) / prefetch : undefined;
}

/** The best agent that accepts another task. */
export function findFree(model: TaskModel, record: TaskRecord): Opening | undefined {
  const { task, lost } = record;
  const { capability, priority, limit } = task;
  const all = [...(model.openings.get(capability)?.values() ?? [])];
  const view = agentsOf(model);
  const openings = all.filter(({ instance }) => !isSuperseded(view.fleet, instance, capability));
  // Agents that only consume queues would otherwise get no tasks.
  if (openings.length === 0 || view.offers(capability).length > all.length) return undefined;
  const queuedUntil = model.queued.get(capability) ?? 0;
  if (queuedUntil >= model.now + CROWDED_MS / 2) return undefined;
  const route = routeOfTask(model, record);
  if (route !== undefined && (model.pickLists.has(route) || (model.queued.get(route) ?? 0) > model.now))
    return undefined;
  // The time rotates the order, so that idle agents are chosen round-robin.
  const turn = (Math.floor(model.now * 1000) % 1_000_000) % openings.length;
  const rotated = [...openings.slice(turn), ...openings.slice(0, turn)];
  // An agent with no slots may have an open breaker, and needs a queued task for its probe.
  const isAnyClosed = openings.some(({ urgent }) => urgent === 0);
  const mayBuffer = !isAnyClosed && limit === undefined && lost === 0 && task.startBy === undefined;
  const best = choose(view, rotated, demandOf(model, record), ({ instance, urgent, slots, prefetch }) =>
    loadOf(model.held.get(instance)?.size ?? 0, priority === 0 ? urgent : slots, mayBuffer ? prefetch : 0),
  );
  if (best === undefined) useQueues(model, route ?? capability);
  return queuedUntil <= model.now ? best?.agent : undefined;
}

export function useQueues(model: TaskModel, capability: string): void {
  const until = model.queued.get(capability) ?? 0;
  if (until < model.now + CROWDED_MS / 2) model.queued.set(capability, model.now + CROWDED_MS);
}
