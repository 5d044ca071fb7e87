// `npm run bench -- distance`: the round trips that clients need when the brokers are far away.
import { OWN, STOCK } from '../client/names.ts'
import { announce, command } from '../command.ts'
import { clientOf, entryOf } from '../node-clients/command.ts'
import type { Client } from '../node-clients/library.ts'
import { BUILD, chosen, count, flag, listOf, MARKDOWN, ONLY, text, type Values } from '../options.ts'
import { programIn } from '../subjects/cluster.ts'
import { linesOf } from '../table.ts'
import { type Cluster, withCluster } from './cluster.ts'
import { measure } from './measure.ts'
import { ROWS, type Row } from './rows.ts'

const PLATFORMATIC = '@platformatic/kafka'
const WARM_LIMIT_MS = 60_000

const OPTIONS = {
  only: { ...ONLY, help: 'run only these rows, or the groups kafkajs, queue and command' },
  clients: text(
    'NAME,NAME',
    `${STOCK}, ${PLATFORMATIC}, ${OWN}, or a directory with another build\n` +
      'of moldau (those of the first three that are installed)'
  ),
  packages: text('DIR', `the directory in which ${PLATFORMATIC} is installed`, '.'),
  build: BUILD,
  brokers: count('the number of brokers; a partition has up to three replicas', 1),
  partitions: count('the partitions of each topic', 1),
  'trip-ms': count('the duration of a round trip, in milliseconds', 100),
  tls: flag('clients connect with TLS'),
  limit: count('seconds after which the process of a client is ended', 8),
  markdown: MARKDOWN
}

const NOTES = `Figures are round trips. "> 8 s" means that the client has reached --limit, and "-" that it lacks the feature.

${listOf(ROWS)}`

function clientsOf({ clients, packages, build }: Values<typeof OPTIONS>): Client[] {
  const installed = entryOf(PLATFORMATIC, packages) === undefined ? [] : [PLATFORMATIC]
  const names = new Set(clients?.split(',') ?? [STOCK, ...installed, OWN])
  return [...names].map(name => ({ ...clientOf(name === OWN ? (build ?? OWN) : name, packages), name }))
}

const supports = ({ name }: Client, { kind }: Row): boolean =>
  kind === 'send' || kind === 'read' || (name !== STOCK && name !== PLATFORMATIC)

/** The first group of each type makes the brokers create an internal topic. */
async function warmUp(cluster: Cluster): Promise<void> {
  const near = { ...cluster, far: cluster.near, isTls: false }
  for (const row of chosen('row', ROWS, 'first-message,queue-work-1'))
    await measure(near, row, clientOf(OWN, '.'), WARM_LIMIT_MS)
}

async function cellOf(cluster: Cluster, row: Row, client: Client, limit: number): Promise<string> {
  if (!supports(client, row)) return '-'
  try {
    const trips = await measure(cluster, row, client, limit * 1000)
    return trips === null ? `> ${limit} s` : trips.toFixed(row.load === 'busy' ? 2 : 1)
  } catch (error) {
    announce(`${row.name} has failed with ${client.name}: ${(error as Error).message}`)
    return 'failed'
  }
}

async function run(values: Values<typeof OPTIONS>): Promise<number> {
  const rows = chosen('row', ROWS, values.only, ({ name }) => [/^(queue|command)/.exec(name)?.[0] ?? 'kafkajs'])
  const clients = clientsOf(values)
  const { brokers, partitions, tls: isTls, 'trip-ms': tripMs } = values
  const body: string[][] = []
  await withCluster({ program: programIn(values.build), brokers, partitions, isTls, tripMs }, async cluster => {
    await warmUp(cluster)
    for (const row of rows) {
      const cells = [row.name]
      for (const client of clients) cells.push(await cellOf(cluster, row, client, values.limit))
      body.push(cells)
      announce(`${row.name} is done`)
    }
  })
  const table = linesOf(['row', ...clients.map(each => each.name)], body, values.markdown)
  const setUp = `Round trips of ${tripMs} ms; brokers: ${brokers}; partitions: ${partitions}; ${isTls ? 'TLS' : 'plaintext'}`
  console.log([...table, '', `${setUp}; Node.js ${process.versions.node}.`].join('\n'))
  return body.flat().includes('failed') ? 1 : 0
}

export const benchDistance = command({
  usage: 'npm run bench -- distance [options]',
  options: OPTIONS,
  notes: NOTES,
  run
})
