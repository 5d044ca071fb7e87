// `npm run bench -- age`: what the commands and periodic tasks cost on an object store of several ages.
import { execFileSync } from 'node:child_process'
import { command, progress } from '../command.ts'
import { chosen, count, failWith, JSON_OUTPUT, listOf, MARKDOWN, ONLY, text, type Values } from '../options.ts'
import { linesOf } from '../table.ts'
import { type Cost, measure } from './measure.ts'
import { TASKS } from './tasks.ts'

const OPTIONS = {
  only: ONLY,
  days: text('N,N', 'the ages of the bucket', '7,70'),
  partitions: count('partitions, each with a segment for every minute', 2),
  heap: count('the heap limit in MiB', 256),
  markdown: MARKDOWN,
  json: JSON_OUTPUT
}

const NOTES = `${listOf(TASKS)}

A simulated broker uses a store that computes its objects. A request takes 20 ms of simulated time, and a full page of a
listing 100 ms. CPU time includes the simulator, but neither HTTP nor XML. Each measurement has a process of its own;
--json measures the first row at the first age in this process.`

const MINUTES_PER_DAY = 1440
const LISTS_MAX = 64
const HEAD = ['task', 'days', 'requests', 'of which pages', 'simulated s', 'CPU s', 'live heap MiB']

function cellsOf({ requests, pages, simulatedMs, cpuMs, heapBytes }: Cost): string[] {
  const counts = [requests, pages, Math.round(simulatedMs / 1000)].map(each => each.toLocaleString('en'))
  return [...counts, (cpuMs / 1000).toFixed(1), (heapBytes / 2 ** 20).toFixed(0)]
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const { partitions, heap } = values
  const tasks = chosen('row', TASKS, values.only)
  const ages = values.days.split(',').map(Number)
  if (!ages.every(each => each >= 1)) failWith('--days takes numbers of at least 1')
  if (values.json) {
    const segments = Math.round(ages[0]! * MINUTES_PER_DAY)
    console.log(JSON.stringify(await measure(tasks[0]!, { partitions, segments, listsMax: LISTS_MAX })))
    return 0
  }
  const body: string[][] = []
  for (const { name } of tasks) {
    for (const days of ages) {
      progress(`${name}, ${days} days`)
      const flags = ['--json', `--only=${name}`, `--days=${days}`, `--partitions=${partitions}`]
      const output = execFileSync(process.execPath, [`--max-old-space-size=${heap}`, process.argv[1]!, 'age', ...flags])
      body.push([name, String(days), ...cellsOf(JSON.parse(output.toString()))])
    }
  }
  console.log(['', ...linesOf(HEAD, body, values.markdown)].join('\n'))
  return 0
}

export const benchAge = command({ usage: 'npm run bench -- age [options]', options: OPTIONS, notes: NOTES, run })
