// The faults of `npm run bench -- half-broken`. Each node leads a third of the partitions.
import { spawn } from 'node:child_process'
import { pause } from '../../../clients/cluster/pause.ts'
import { atWorst } from '../subjects/launch.ts'
import { BROKER_PORT, type Brokers, CONTROLLER_PORT } from './brokers.ts'
import { type Disks, SLOW_SYNC_MS } from './disks.ts'
import { IDS, type Machines } from './machines.ts'
import type { NameServers } from './name-servers.ts'

export interface Stage {
  readonly machines: Machines
  readonly nameServers: NameServers
  readonly disks: Disks
  readonly brokers: Brokers
  readonly controller: number
  /** The two nodes that are not the controller. */
  readonly leader: number
  readonly other: number
  /** Asks a node that is not the controller. A note says how long that has taken. */
  createTopic(): void
}

type Heal = () => unknown

export interface Scene {
  readonly name: string
  readonly what: string
  readonly breaksDisk?: boolean
  /** The scene has full load, and lasts for minutes. */
  readonly isLoaded?: boolean
  /** Begins the fault. Returns the nodes that it concerns, and the function that ends it. */
  strike(stage: Stage): Promise<{ readonly struck: readonly number[]; readonly heal: Heal }>
}

const AWAY_MS = 8000
const BACK_MS = 4000
const BUSY_LOOPS = 4

const all =
  (heals: readonly Heal[]): Heal =>
  () =>
    Promise.all(heals.map(each => each()))

/** The scene for a node that only leads partitions, and for the controller. */
function forBoth(
  name: string,
  what: string,
  strike: (stage: Stage, id: number) => Heal | Promise<Heal>,
  more: Partial<Scene> = {}
): Scene[] {
  return (['leader', 'controller'] as const).map(role => ({
    ...more,
    name: role === 'leader' ? name : `${name}-controller`,
    what: `${role === 'leader' ? 'a leader' : 'the controller'}: ${what}`,
    strike: async stage => ({ struck: [stage[role]], heal: await strike(stage, stage[role]) })
  }))
}

async function vanish({ machines, brokers }: Stage, id: number): Promise<Heal> {
  const connect = machines.isolate(id)
  await brokers.kill(id)
  return () => {
    connect()
    brokers.start(id)
  }
}

function comeAndGo({ machines }: Stage, id: number): Heal {
  let connect: Heal | null = null
  let timer: NodeJS.Timeout
  const change = (): void => {
    connect?.()
    connect = connect === null ? machines.isolate(id) : null
    timer = setTimeout(change, connect === null ? BACK_MS : AWAY_MS)
  }
  change()
  return () => {
    clearTimeout(timer)
    connect?.()
  }
}

function busyLoop(): Heal {
  const child = spawn('sh', ['-c', 'while :; do :; done'], { stdio: 'ignore' })
  const end = () => child.kill('SIGKILL')
  child.once('exit', atWorst(end))
  return end
}

export const SCENES: readonly Scene[] = [
  ...forBoth('hung-disk', 'its syncs do not return', ({ disks }, id) => disks.make(id, 'hung'), { breaksDisk: true }),
  ...forBoth('slow-disk', `a sync takes ${SLOW_SYNC_MS} ms`, ({ disks }, id) => disks.make(id, 'slow'), {
    breaksDisk: true
  }),
  ...forBoth('closed-port', 'its followers cannot reach its port', ({ machines }, to) =>
    machines.drop({ to, port: BROKER_PORT })
  ),
  ...forBoth('one-way', 'it receives nothing from the other nodes', ({ machines }, to) =>
    all(IDS.filter(from => from !== to).map(from => machines.drop({ to, from })))
  ),
  {
    name: 'two-cut',
    what: 'the two nodes that are not the controller are disconnected from each other',
    strike: async ({ machines, leader, other }) => ({
      struck: [leader, other],
      heal: all([machines.drop({ to: leader, from: other }), machines.drop({ to: other, from: leader })])
    })
  },
  ...forBoth('frozen', 'its process is stopped', ({ brokers }, id) => brokers.freeze(id)),
  ...forBoth('vanished', 'its machine is switched off', vanish),
  ...forBoth('flapping', `its network is away for ${AWAY_MS / 1000} s and back for ${BACK_MS / 1000} s`, comeAndGo),
  {
    name: 'forgotten',
    what: 'a firewall forgets all connections between the nodes, and another topic is created',
    async strike({ machines, createTopic }) {
      const heal = all(IDS.map(id => machines.forget(id, [BROKER_PORT, CONTROLLER_PORT])))
      createTopic()
      return { struck: [], heal }
    }
  },
  {
    name: 'slow-names',
    what: 'the first name server is silent, so look-ups take 5 s, and the controller is killed',
    async strike({ nameServers, brokers, controller }) {
      nameServers.silentCount = 1
      await brokers.kill(controller)
      const heal = (): void => {
        nameServers.silentCount = 0
        brokers.start(controller)
      }
      return { struck: [controller], heal }
    }
  },
  {
    name: 'no-names',
    what: 'both name servers are silent, and another topic is created',
    async strike({ nameServers, createTopic }) {
      nameServers.silentCount = 2
      await pause(1000)
      createTopic()
      const heal = (): void => {
        nameServers.silentCount = 0
      }
      return { struck: [], heal }
    }
  },
  {
    name: 'busy',
    what: 'no fault: full load beside four busy loops, which should move no leader',
    isLoaded: true,
    strike: async () => ({ struck: [], heal: all(Array.from({ length: BUSY_LOOPS }, busyLoop)) })
  }
]
