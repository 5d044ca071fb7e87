// The published comparison with other logs and job queues.
import { tablesOf } from '../durable/results.ts'
import { ROWS } from '../durable/rows.ts'
import { SUBJECTS } from '../durable/subjects.ts'
import type { Part } from './part.ts'

export const DURABLE: Part = {
  name: 'durable',
  arguments: 'durable',
  tablesOf: runs => ({ durable: tablesOf(runs, SUBJECTS, ROWS, true) })
}
