// `npm run bench -- durable`: moldau beside other logs and job queues that fsync before they acknowledge.
import { join, resolve } from 'node:path'
import { which } from '../../kafka/process.ts'
import { announce, command, inRounds, progress } from '../command.ts'
import { restartWithReno } from '../congestion-control.ts'
import { ClientProcess } from '../node-clients/client-process.ts'
import { entryOf } from '../node-clients/command.ts'
import {
  chosen,
  count,
  failWith,
  JSON_OUTPUT,
  listOf,
  MARKDOWN,
  number,
  ONLY,
  SYSTEM_NETWORK,
  text,
  type Values
} from '../options.ts'
import { flushFileSystem } from '../run.ts'
import { addFigures, type Run } from '../runs.ts'
import { DEFAULT_DIRECTORY } from '../subjects/subject.ts'
import { figureOf } from '../summary.ts'
import type { Order } from './program.ts'
import { tablesOf, takesPart } from './results.ts'
import { ROWS, type Row } from './rows.ts'
import type { Task } from './store.ts'
import { type Servers, SUBJECTS, type Subject } from './subjects.ts'
import type { Figures } from './workloads.ts'

export const PEER_OPTIONS = {
  packages: text('DIR', "the directory in which the peers' npm packages are installed", '.'),
  servers: text('DIR', "a directory with the peers' servers, which is searched before the PATH")
}

const OPTIONS = {
  only: ONLY,
  subjects: text('NAME,NAME', 'measure only these (all)'),
  ...PEER_OPTIONS,
  seconds: number('duration of a round', 1, { least: 0.01 }),
  rounds: count('rounds of each row', 3),
  warm: number('seconds of load before each row, for each subject', 3),
  'system-network': SYSTEM_NETWORK,
  json: JSON_OUTPUT,
  markdown: MARKDOWN
}

type Plan = Values<typeof OPTIONS>

const NOTES = `Needs Linux and the peers; scripts/bench/durable/README.md says how to install them. A run takes about eight minutes.

${listOf(SUBJECTS.map(({ name, what, nodes }) => ({ name, what: nodes > 1 ? `${what}, three replicas` : what })))}

${listOf(ROWS)}`

function pathOf(program: string, servers: string | undefined): string | undefined {
  return (servers === undefined ? undefined : which(resolve(servers, program))) ?? which(program)
}

function checkInstalled(subjects: readonly Subject[], { packages, servers }: Plan): void {
  const lines = subjects.flatMap(subject => {
    const programs = subject.programs.filter(each => pathOf(each, servers) === undefined)
    const modules = subject.packages.filter(each => entryOf(each, packages) === undefined)
    const missing = [...programs.map(each => `the program ${each}`), ...modules.map(each => `the package ${each}`)]
    return missing.length === 0 ? [] : `\n  ${subject.name} lacks ${missing.join(', ')}`
  })
  if (lines.length > 0) failWith(`give --packages and --servers, or choose other --subjects:${lines.join('')}`)
}

async function measureRow(row: Row, running: ReadonlyMap<Subject, Servers>, plan: Plan, run: Run): Promise<void> {
  const clients = [...running]
    .filter(([subject]) => takesPart(subject, row))
    .map(([{ name, product }, { ports }]) => {
      const task: Task = { product, ports, packages: resolve(plan.packages), row }
      return new ClientProcess<Order, Figures>(name, join(import.meta.dirname, 'program.ts'), task)
    })
  const perform = async (client: (typeof clients)[number], step: Order['step']): Promise<Figures> => {
    // An fsync must not wait for the writes of the previous subject.
    await flushFileSystem(DEFAULT_DIRECTORY)
    const figures = await client.run({ step, seconds: plan.seconds, warmSeconds: plan.warm })
    return figures ?? failWith(`${row.name} failed for ${client.name}: ${client.failure}`)
  }
  progress(`${row.name}: warm-up`)
  for (const client of clients) await perform(client, 'warm-up')
  const rounds = new Map(clients.map(each => [each, [] as Figures[]]))
  for (const [client] of inRounds(plan.rounds, clients, each => `${row.name} on ${each.name}`))
    rounds.get(client)!.push(await perform(client, 'round'))
  for (const [client, all] of rounds) {
    await perform(client, 'end')
    await client.end()
    const medians = Object.keys(all[0]!).map(name => [name, figureOf(all.map(each => each[name]!)).median])
    addFigures(run, client.name, row.name, Object.fromEntries(medians))
  }
  announce(`${row.name} is done`)
}

async function measure(plan: Plan): Promise<number> {
  const rows = chosen('row', ROWS, plan.only)
  const subjects = chosen('subject', SUBJECTS, plan.subjects).filter(each => rows.some(row => takesPart(each, row)))
  if (subjects.length === 0) failWith('none of these subjects has one of these rows')
  checkInstalled(subjects, plan)
  if (!plan['system-network']) await restartWithReno(undefined)
  const running = new Map<Subject, Servers>()
  try {
    for (const subject of subjects) {
      const paths = subject.programs.map(each => pathOf(each, plan.servers)!)
      running.set(subject, await subject.start(paths, subject.nodes))
    }
    const run: Run = {}
    for (const row of rows) await measureRow(row, running, plan, run)
    console.log(plan.json ? JSON.stringify(run, null, 2) : tablesOf([run], subjects, rows, plan.markdown))
    return 0
  } finally {
    for (const servers of running.values()) await servers.end()
  }
}

export const benchDurable = command({
  usage: 'npm run bench -- durable [options]',
  options: OPTIONS,
  notes: NOTES,
  needsLinux: true,
  run: measure
})
