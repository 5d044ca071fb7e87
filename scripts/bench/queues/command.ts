// `npm run bench -- queues`: what a worker of `moldau/queue` gets from three nodes.
import { chosen, failWith, numberOf, progress, valuesOf } from '../command.ts'
import { short } from '../report.ts'
import { moldauClusterOf } from '../subjects/cluster.ts'
import { SAME_FOR_BOTH } from '../subjects/launch.ts'
import { figureOf } from '../summary.ts'
import { linesOf } from '../table.ts'
import { CONCURRENCY, ROWS } from './rows.ts'
import { type Round, Run } from './run.ts'

const OPTIONS = {
  only: { type: 'string' },
  rounds: { type: 'string', default: '3' },
  markdown: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false }
} as const

const HELP = `npm run bench -- queues [options]

  --only NAME,NAME      run only these rows
  --rounds N            rounds of each row, after one to warm up (3)
  --markdown            print Markdown instead of a table

Needs Linux. Each row has one partition with three replicas, and one worker with concurrency ${CONCURRENCY}. Jobs have 200 bytes, and
are written in uncompressed batches of 100. The rows take turns, and the figures are medians.

  brokers us            microseconds of CPU per job, in all brokers
  sent                  bytes that the worker receives for each byte of its jobs in the log

${ROWS.map(({ name, what }) => `  ${name.padEnd(21)} ${what}`).join('\n')}`

const medianIn = (run: Run | undefined, name: keyof Round): number =>
  figureOf(run?.rounds.map(each => each[name]) ?? []).median

function cellsOf(run: Run, all: readonly Run[]): string[] {
  const { name, baseline } = run.row
  const other = all.find(each => each.row.name === baseline)
  const withRatio = (figure: keyof Round) => [medianIn(run, figure), medianIn(run, figure) / medianIn(other, figure)]
  const figures = [...withRatio('perSecond'), ...withRatio('brokerCpuMicros'), medianIn(run, 'sentPerByte')]
  return [name, baseline, ...figures.map(each => short(each))]
}

/** Returns the exit status. */
export async function benchQueues(args: string[]): Promise<number> {
  const values = valuesOf(args, OPTIONS)
  if (values.help) {
    console.log(HELP)
    return 0
  }
  const rows = chosen('row', ROWS, values.only)
  const rounds = numberOf(values, 'rounds', 1)
  if (process.platform !== 'linux') failWith('queues needs Linux')
  // All rows have the same leader and the same coordinator, because a write costs less if these are one broker.
  const cluster = moldauClusterOf('moldau', [...SAME_FOR_BOTH, 'share.coordinator.state.topic.num.partitions=1'])
  try {
    const nodes = await cluster.nodes!()
    const runs: Run[] = []
    for (const row of rows) {
      progress(`${row.name}: preparation and warm-up`)
      const run = new Run(nodes, row)
      await run.prepare()
      await run.round()
      runs.push(run)
    }
    for (let round = 1; round <= rounds; round++) {
      progress(`round ${round}`)
      for (const run of runs) run.rounds.push(await run.round())
    }
    const head = ['row', 'compared with', 'jobs/s', 'ratio', 'brokers us', 'ratio', 'sent']
    const body = runs.map(each => cellsOf(each, runs))
    console.log(['', ...linesOf(head, body, values.markdown)].join('\n'))
    return 0
  } finally {
    await cluster.end()
  }
}
