// What a broker reports while its start waits for something: a log line from time to time, and the reason in the
// response of /readyz.
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import type { QuorumFacts } from '../../../broker/quorum/facts.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { Progress } from '../../../broker/startup/progress.ts'
import { type Stage, tellWhileWaiting, waitingFor } from '../../../broker/startup/waiting.ts'
import { RealTurnsClock } from '../../harness/clock.ts'
import { shows } from '../../harness/shows.ts'

const voters = [
  { nodeId: 1, host: 'a', port: 9093 },
  { nodeId: 2, host: 'b', port: 9093 },
  { nodeId: 3, host: '::1', port: 9093 }
] as const
const RECOVER =
  "if a majority of the voters is permanently lost, run 'moldau quorum recover' on a survivor (docs/troubleshooting/lost-majority.md)"
const facts = (more: Partial<QuorumFacts>, troubles: [number, string][] = []): QuorumFacts => ({
  voters,
  isFresh: false,
  isOnlyVoter: false,
  hasRun: false,
  emptyVoters: [],
  hasLostMetadata: false,
  leader: null,
  searched: null,
  troubles: new Map(troubles),
  ...more
})

test('a starting broker reports the node or the quorum that it waits for', async t => {
  const refused = facts({}, [[3, 'connection refused']])
  const cases: [Stage, QuorumFacts | null, string | null][] = [
    ['storage', null, 'waiting for the log directory to be opened'],
    [
      'quorum',
      { ...refused, isFresh: true },
      'waiting for the metadata quorum: voter 3 at [::1]:9093: connection refused; ' +
        'a new cluster needs all 3 voters at its first start'
    ],
    [
      'quorum',
      facts({}, [
        [3, 'host not found'],
        [2, 'no response yet']
      ]),
      'waiting for the metadata quorum: voter 2 at b:9093: no response yet; voter 3 at [::1]:9093: host not found; ' +
        'the quorum needs 2 of 3 voters'
    ],
    ['quorum', facts({}), 'waiting for the metadata quorum: no leader is elected yet; the quorum needs 2 of 3 voters'],
    ['quorum', { ...refused, leader: voters[1] }, "waiting for the metadata of the quorum's leader, voter 2 at b:9093"],
    [
      'quorum',
      { ...refused, leader: voters[2] },
      "waiting for the metadata of the quorum's leader, voter 3 at [::1]:9093: connection refused"
    ],
    [
      'quorum',
      facts({ searched: new Map([['a:9093', 'it knows no leader']]) }),
      'waiting for the metadata quorum: a:9093: it knows no leader; ' +
        "this node is not a voter; KAFKA_INITIAL_CONTROLLERS (moldau.initial.controllers) or 'moldau format' names the first voters of a new cluster; " +
        RECOVER
    ],
    [
      'quorum',
      facts({ isFresh: true, hasRun: true, emptyVoters: [2] }),
      'waiting for the metadata quorum: voter 2 at b:9093: it has lost its data, and cannot vote; ' +
        `this node is empty, and cannot vote until a majority with data has elected a leader; ${RECOVER}`
    ],
    [
      'unfencing',
      facts({ voters: [], isOnlyVoter: true }),
      'waiting for this node, the only voter, to write its registration to the disk'
    ],
    ['logs', refused, 'waiting for the logs of partitions to be opened'],
    ['registration', facts({ leader: voters[0] }), 'waiting to be registered by the controller, voter 1 at a:9093'],
    [
      'unfencing',
      facts({ leader: voters[0] }),
      'registered, waiting to be unfenced by the controller, voter 1 at a:9093'
    ],
    [
      'unfencing',
      refused,
      'waiting for the metadata quorum: voter 3 at [::1]:9093: connection refused; the quorum needs 2 of 3 voters'
    ],
    ['entered', refused, null],
    ['stopping', refused, null]
  ]
  for (const [stage, quorum, words] of cases) t.equal(waitingFor(stage, quorum), words)
})

test('a broker that is waiting to start logs the reason after three seconds, then every thirty seconds', async t => {
  const clock = new RealTurnsClock()
  const lines: Record<string, unknown>[] = []
  const logger = createLogger({ level: 'warn', to: { write: line => lines.push(JSON.parse(line)) } })
  let why: string | null = 'waiting for somebody'
  tellWhileWaiting({ clock, logger, waitingFor: () => why })
  clock.advance(2900)
  t.strictSame(lines, [], 'no message in the first three seconds')
  clock.advance(100)
  shows(t, lines, [{ level: 'warn', msg: 'start-waits', why: 'waiting for somebody', seconds: 3 }])
  clock.advance(29_900)
  t.equal(lines.length, 1)
  clock.advance(100)
  shows(t, lines[1], { seconds: 33 })
  why = null
  clock.advance(60_000)
  t.equal(lines.length, 2)
  t.equal(clock.timerCount, 0, 'no timer remains')
  const end = tellWhileWaiting({ clock, logger, waitingFor: () => 'waiting' })
  end()
  clock.advance(60_000)
  t.equal(lines.length, 2, 'no message when the wait has ended earlier')
})

test('a broker is ready when it is registered, unfenced, in contact with a controller, and not stopping', async t => {
  const clock = new RealTurnsClock()
  const { config } = loadConfig({ set: ['broker.session.timeout.ms=6000'] })
  const self = { brokerEpoch: 7, fenced: false }
  const brokers = new Map<number, object>([[1, self]])
  const catalog = { isOffline: false }
  const registration = { brokerEpoch: 7, heardMs: clock.ms }
  const controller = { metadataLog: { quorumFacts: facts({}) } }
  const services = { nodeId: 1, config, clock, catalog, metadata: { image: { brokers } }, controller, health: {} }
  const progress = new Progress()
  t.equal(progress.readiness, 'starting')
  t.equal(progress.waitingFor, 'waiting for the log directory to be opened')
  progress.assembled = { services, registration } as unknown as NonNullable<Progress['assembled']>
  for (const stage of ['quorum', 'logs', 'registration', 'unfencing'] as const) {
    progress.stage = stage
    t.equal(progress.readiness, 'starting', stage)
    t.type(progress.waitingFor, 'string')
  }
  progress.stage = 'entered'
  t.equal(progress.readiness, 'ready')
  t.equal(progress.waitingFor, null)
  self.fenced = true
  t.equal(progress.readiness, 'fenced')
  self.fenced = false
  registration.brokerEpoch = 8
  t.equal(progress.readiness, 'fenced', 'unfenced in the metadata, but for an earlier registration')
  registration.brokerEpoch = 7
  brokers.clear()
  t.equal(progress.readiness, 'fenced', 'the broker is not registered')
  brokers.set(1, self)
  clock.advance(6000)
  t.equal(progress.readiness, 'ready')
  clock.advance(1)
  t.equal(progress.readiness, 'no-controller')
  registration.heardMs = clock.ms
  catalog.isOffline = true
  t.equal(progress.readiness, 'storage-failed')
  progress.stage = 'stopping'
  t.equal(progress.readiness, 'stopping')
})

test('a voter that has lost its metadata does not speak of a new cluster', async t => {
  for (const searched of [null, new Map<string, string>()]) {
    const why = waitingFor('quorum', facts({ isFresh: true, hasLostMetadata: true, searched }))
    t.match(why, /has lost its metadata.* put __cluster_metadata-0 back/)
    t.notMatch(why, /new cluster/)
  }
})
