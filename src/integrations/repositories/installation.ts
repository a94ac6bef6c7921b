// What an agent that works on repositories needs to know about its installation.

import type { Client } from '../../app/client/client.js';
import { servicesOf } from '../../core/adapter/index.js';
import type { Task } from '../../core/tasks/contract.js';
import { findTasks } from '../../core/tasks/views/list.js';
import type { GitRules } from './git-url.js';

/** The settings of a process that concern repositories. See docs/reference/settings.md. */
export interface RepositorySettings extends GitRules {
  /** The name of the installation. */
  readonly MUSTER_PREFIX: string;
  /** The size limit of a result, in bytes. */
  readonly MUSTER_MAX_PAYLOAD: number;
  /** The sandbox that the operator has declared. */
  readonly MUSTER_ISOLATION?: string | undefined;
  /** The file with the commands of projects. */
  readonly MUSTER_PROJECTS?: string | undefined;
  /** The directory of the workspaces. */
  readonly WORKSPACE_DIR?: string | undefined;
}

/** The settings with which the client was connected. */
export const settingsOf = (client: Client): RepositorySettings => servicesOf(client).config;

/** Whether the client runs without servers, so that its tasks end with its process. */
export const isInMemory = (client: Client): boolean => servicesOf(client).isInMemory;

/**
 * The newest completed tasks of a capability. Unlike `client.tasks()`, it does not mark the running work as untrusted,
 * so take only validated values, such as commit ids, from their results.
 */
export const completedTasks = (client: Client, capability: string, limit: number): Promise<readonly Task[]> =>
  findTasks(servicesOf(client).tasks, { states: ['completed'], since: 0, limit, capability });
