// Compares `moldau/kafkajs` with stock kafkajs and with the last release in each cell of the table. See README.md.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { missingTool } from '../../missing-tools.ts'
import { folderOf, NEWEST_RELEASE, RELEASES } from '../frame/cache.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { type Fault, nameOf } from './faults.ts'
import { INTENDED } from './intended.ts'
import { describe, isFlawless, regressionsOf } from './outcome.ts'
import type { Program } from './stage.ts'
import { PROGRAMS, Row } from './table.ts'

const RELEASED = join(folderOf(RELEASES[NEWEST_RELEASE]), 'build/bin/kafkajs.cjs')
const OTHERS = { stock: 'kafkajs', [NEWEST_RELEASE]: RELEASED }
const TRACED_LINES = 40

/** The cells of the quick suite. Most are the kind of fault that has revealed a bug. */
const QUICK = [
  /^(producer|idempotent producer|commit|commit before KIP-890|consumer): \w+, (closed after|late request), once/,
  /^(acks 0 producer|producer|commit|new consumer|consumer): \w+, NOT_(LEADER_OR_FOLLOWER|COORDINATOR), once/,
  /^(new producer|consumer with token|new consumer): \w+, throws, once/,
  /^(producer|commit|consumer|admin.createTopics): \w+, TOPIC_AUTHORIZATION_FAILED, lasting/,
  /^(commit|consumer): \w+, (UNKNOWN_SERVER_ERROR|PRODUCER_FENCED), once/,
  /^new consumer: \w+, silence, once/,
  /^new consumer: OffsetFetch, UNSTABLE_OFFSET_COMMIT, lasting/,
  /^(first transaction: FindCoordinator|new producer with token: SaslAuthenticate), silence, lasting/,
  /^admin\.(create|fetch|set)\w+: (?!Metadata|Find)\w+, closed before, once/
]

export const faultTable = suiteOf('fault-table', () => true)
export const faultTableQuick = suiteOf('fault-table-quick', cell => QUICK.some(each => each.test(cell)))

function suiteOf(name: string, includes: (cell: string) => boolean): Suite {
  return {
    name,
    settings: {},
    async run({ kind }, checks) {
      if (kind !== 'moldau') return checks.notApplicable('all', 'this suite starts its own brokers')
      if (!existsSync(RELEASED))
        return checks.skip('all', missingTool('releases', '--build compiles them in a clone with its history'))
      for (const program of PROGRAMS) await checkProgram(program, includes, checks)
    }
  }
}

async function checkProgram(program: Program, includes: (cell: string) => boolean, checks: Checks): Promise<void> {
  const own = new Row(program, 'moldau/kafkajs')
  const others = Object.values(OTHERS).map(client => new Row(program, client))
  const cellOf = (fault: Fault): string => `${program.name}: ${nameOf(fault)}`
  const faults = (await own.faults()).filter(each => includes(cellOf(each)) && checks.wants(cellOf(each)))
  const failedBefore = checks.failed
  for (const fault of faults) {
    const { outcome, trace } = await own.play(fault)
    if (isFlawless(outcome)) continue
    const outcomes = []
    for (const each of others) outcomes.push((await each.play(fault)).outcome)
    for (const respect of regressionsOf(outcome, outcomes, fault, program.shouldWait === true)) {
      const name = `${cellOf(fault)}: ${respect}`
      if (INTENDED.some(each => each.cells.test(name))) continue
      const lines = outcomes.map((each, index) => `${Object.keys(OTHERS)[index]}: ${describe(each)}`)
      const start = trace.findIndex(line => line.endsWith('the step begins'))
      checks.fail(name, [describe(outcome), ...lines, ...trace.slice(start, start + TRACED_LINES)].join('\n'))
    }
  }
  if (faults.length > 0 && checks.failed === failedBefore) checks.pass(`${program.name}: ${faults.length} cells`)
}
