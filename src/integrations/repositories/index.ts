// The entry point `muster/repositories`: runs git and other programs for an agent. See samples/README.md.
export {
  authoredBy,
  branchField,
  branchName,
  diffstatOf,
  diffstatSchema,
  keepCommit,
  type Publication,
} from './branches.js';
export { agentVariables, type CommandResult, cleanEnvironment, runCommand } from './command.js';
export { hasOneRepository, type RepositoryName, repositoryFields } from './contract.js';
export { type Explanation, quoted, type ReferenceCode, ReferenceFailure } from './errors.js';
export { completedTasks, isInMemory, type RepositorySettings, settingsOf } from './installation.js';
export { requireIsolation } from './isolation.js';
export { keptDirectory } from './kept.js';
export { MIRRORS, oldEntries, pruneBeside, SITES } from './prune.js';
export { BRANCH_NAMED_MUSTER, type Mirror, mirrorOf, pullRequestCommit, remoteCommit } from './remote.js';
export {
  type ChangedFile,
  changedFiles,
  checkout,
  defaultBase,
  diffText,
  FULL_ID,
  fetchCommit,
  firstLine,
  git,
  listFiles,
  mergeBase,
  openRepository,
  resolveCommit,
  runGit,
  type SourceRepository,
} from './repository.js';
export { type ParsedSettings, parseSettings, readSettings } from './settings-file.js';
export { locateCommit, publishCommit } from './source.js';
