// `npm run bench -- queues`: what a worker of `moldau/queue` gets from three nodes.

import { command, inRounds, progress } from '../command.ts'
import { chosen, count, JSON_OUTPUT, listOf, MARKDOWN, ONLY, text, type Values } from '../options.ts'
import { short } from '../report.ts'
import { moldauClusterOf, programIn } from '../subjects/cluster.ts'
import { SAME_FOR_BOTH } from '../subjects/launch.ts'
import { figureOf } from '../summary.ts'
import { linesOf } from '../table.ts'
import { CONCURRENCY, IDLE_ROWS, ROWS } from './rows.ts'
import { type Round, Run } from './run.ts'

const ALL_ROWS = [...ROWS, ...IDLE_ROWS]

const OPTIONS = {
  only: ONLY,
  rounds: count('rounds of each row, after one to warm up', 3),
  build: text('DIR', "the brokers' build of moldau (the build that contains this script)"),
  json: JSON_OUTPUT,
  markdown: MARKDOWN
}

const NOTES = `Needs Linux. Partitions have three replicas. Except in the idle rows, there is one, the worker has concurrency ${CONCURRENCY}, and jobs have 200 bytes
and are written in uncompressed batches of 100. The rows take turns, and the figures are medians.

  brokers us            microseconds of CPU per job, in all brokers
  sent                  bytes that the worker receives for each byte of its jobs in the log
  p50 ms                from add() to the handler

${listOf(ALL_ROWS)}`

const medianIn = (run: Run | undefined, name: keyof Round): number =>
  figureOf(run?.rounds.map(each => each[name]) ?? []).median

function cellsOf(run: Run, all: readonly Run[]): string[] {
  const { name, baseline } = run.row
  const other = all.find(each => each.row.name === baseline)
  const withRatio = (figure: keyof Round) => [medianIn(run, figure), medianIn(run, figure) / medianIn(other, figure)]
  const plain = [medianIn(run, 'sentPerByte'), medianIn(run, 'p50Ms')]
  const figures = [...withRatio('perSecond'), ...withRatio('brokerCpuMicros'), ...plain]
  return [name, baseline, ...figures.map(each => short(each))]
}

function jsonOf(runs: readonly Run[]): string {
  const rows = runs.map(run => [
    run.row.name,
    {
      perSecond: medianIn(run, 'perSecond'),
      brokerCpuMicros: medianIn(run, 'brokerCpuMicros'),
      p50Ms: medianIn(run, 'p50Ms')
    }
  ])
  return JSON.stringify({ moldau: Object.fromEntries(rows) }, null, 2)
}

async function measure(values: Values<typeof OPTIONS>): Promise<number> {
  const rows = chosen('row', ALL_ROWS, values.only)
  // All rows have the same leader and the same coordinator, because a write costs less if these are one broker.
  const settings = [...SAME_FOR_BOTH, 'share.coordinator.state.topic.num.partitions=1']
  const cluster = moldauClusterOf('moldau', settings, programIn(values.build))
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
    for (const [run] of inRounds(values.rounds, runs, each => each.row.name)) run.rounds.push(await run.round())
    const head = ['row', 'compared with', 'jobs/s', 'ratio', 'brokers us', 'ratio', 'sent', 'p50 ms']
    const body = runs.map(each => cellsOf(each, runs))
    console.log(values.json ? jsonOf(runs) : ['', ...linesOf(head, body, values.markdown)].join('\n'))
    return 0
  } finally {
    await cluster.end()
  }
}

export const benchQueues = command({
  usage: 'npm run bench -- queues [options]',
  options: OPTIONS,
  notes: NOTES,
  needsLinux: true,
  run: measure
})
