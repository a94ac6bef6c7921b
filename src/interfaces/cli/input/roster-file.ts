// Reads a roster file, which lists a fleet's agents and their permissions. See docs/operations/security.md.
import { readRoster } from '../../../modules/tenancy/server-users/roster.js';
import { readDocument } from './read-document.js';

export const readRosterFile = (file: string) => readDocument(file, readRoster);
