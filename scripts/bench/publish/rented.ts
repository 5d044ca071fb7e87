// The published results with simulated cloud latency.
import { STRETCH } from '../rented/machine.ts'
import { KAFKA_FLUSH } from '../rented/measure.ts'
import { type Key, medianOf, numberText, type Run, ratioText } from '../runs.ts'
import { markdownTableOf } from '../table.ts'
import type { Part } from './part.ts'

const DISK = 'gp3'
const ROWS = {
  alone: 'one send at a time',
  service: 'one producer, 16 sends at a time',
  fleet: '16 producers',
  wide: '40 KB to each of 24 partitions',
  transaction: 'a transaction: send, offsets, commit'
}

function tablesOf(runs: readonly Run[]): Record<string, string> {
  const body = Object.entries(ROWS).map(([row, what]) => {
    const keyOf = (subject: string): Key => [subject, `${row} on ${DISK}`, 'p50Ms']
    return [
      what,
      `${numberText(medianOf(runs, keyOf('moldau')) / STRETCH)} ms`,
      ratioText(runs, keyOf('moldau'), keyOf('kafka')),
      ratioText(runs, keyOf('moldau'), keyOf(KAFKA_FLUSH)),
      ratioText(runs, keyOf('page-cache'), keyOf('kafka'))
    ]
  })
  return { rented: markdownTableOf(['Workload', 'moldau', 'Defaults', 'Both fsync', 'Neither fsyncs'], body) }
}

export const RENTED: Part = {
  name: 'rented',
  arguments: `rented --warm 4 --disks ${DISK} --only ${Object.keys(ROWS).join()}`,
  tablesOf
}
