// The causes that are concluded from given surveys, also for clusters that say little: Apache Kafka, older releases, and
// users without Describe on the cluster.
import { test } from 'tap'
import { causesOf } from '../../../clients/operations/checks/causes.ts'
import { clockFindings } from '../../../clients/operations/checks/clocks.ts'
import { nodesOf } from '../../../clients/operations/checks/conditions.ts'
import { named, ordered, unchecked } from '../../../clients/operations/checks/finding.ts'
import type { QuorumReading, Status, Survey, View, Visit } from '../../../clients/operations/checks/observations.ts'
import { redundancyFindings } from '../../../clients/operations/checks/redundancy.ts'
import { truncatedRecordFindings } from '../../../clients/operations/checks/truncated-records.ts'
import { voterFindings } from '../../../clients/operations/checks/voters.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { ZERO_UUID } from '../../../protocol/types.ts'

const NOW_MS = 1_800_000_000_000
const IDS = [1, 2, 3]

interface Scene {
  /** By id. Other brokers answer. */
  readonly reach?: Readonly<Record<number, Visit['reach']>>
  readonly fenced?: readonly number[]
  readonly leader?: number
  /** How long ago the controller has heard from a node. Without this field, no controller responds. */
  readonly unheard?: Readonly<Record<number, number>> | 'denied'
  /** What the brokers find at the controller ports. Without this field, they send no status. */
  readonly probes?: Readonly<Record<number, readonly [outcome: string, reason?: string]>>
  readonly empty?: readonly number[]
  readonly oldVoter?: number
  readonly staticVoters?: readonly number[]
  readonly status?: Readonly<Record<number, Partial<Status>>>
  readonly withoutController?: readonly number[]
}

const addressOf = (id: number) => ({ host: `kafka-${id}`, port: 9092 })

function viewOf(nodeId: number, scene: Scene): View {
  const { leader = 1, fenced = [], probes, staticVoters = [] } = scene
  const leaderId = scene.withoutController?.includes(nodeId) ? -1 : leader
  const controllers = IDS.map(id => {
    const [outcome, reason = ''] = probes?.[id] ?? ['answered']
    const hasLostData = scene.empty?.includes(id) === true
    return {
      nodeId: id,
      address: `kafka-${id}:9093`,
      outcome,
      reason,
      hasLostData,
      mayFoundCluster: false,
      isOfOldRelease: id === scene.oldVoter
    }
  })
  const status = {
    nodeId,
    leaderId,
    metadataOffset: 9,
    knowsVoters: true,
    controllers,
    fullDirectories: [],
    truncatedRecords: [],
    uncommittedTruncations: 0,
    strayLogs: 0,
    supersededLogs: 0,
    redundancy: [],
    saturation: [],
    refusals: [],
    clock: [],
    health: [],
    integrity: [],
    refusedLogs: [],
    nameTroubles: []
  }
  return {
    clusterId: 'c',
    controllerId: leaderId,
    brokers: IDS.map(id => ({
      brokerId: id,
      ...addressOf(id),
      rack: null,
      machine: null,
      isFenced: fenced.includes(id)
    })),
    status: probes ? [{ ...status, certificates: [], store: [], consoleUrl: '', ...scene.status?.[nodeId] }] : [],
    staticVoters
  }
}

function readingOf({ unheard, leader = 1 }: Scene): QuorumReading | 'denied' | null {
  if (unheard === undefined || unheard === 'denied') return unheard ?? null
  const currentVoters = IDS.map(replicaId => {
    const atMs = NOW_MS - (unheard[replicaId] ?? 0)
    return {
      replicaId,
      replicaDirectoryId: ZERO_UUID,
      logEndOffset: 9,
      lastFetchTimestamp: atMs,
      lastCaughtUpTimestamp: atMs
    }
  })
  return { leaderId: leader, currentVoters, observers: [], beforeMs: NOW_MS, afterMs: NOW_MS }
}

const EXPIRED = new MoldauError('ERR_AUTHENTICATION', 'the TLS handshake failed: certificate has expired', {
  cause: Object.assign(new Error('certificate has expired'), { code: 'CERT_HAS_EXPIRED' })
})

function surveyOf(scene: Scene): Survey {
  const visits = IDS.map((id): Visit => {
    const reach = scene.reach?.[id] ?? 'answered'
    const rejection = reach === 'rejected' ? { rejection: EXPIRED } : {}
    return { id, address: addressOf(id), reach, view: reach === 'answered' ? viewOf(id, scene) : null, ...rejection }
  })
  const bootstrapView = visits[0]?.view ?? viewOf(1, scene)
  return { bootstrap: addressOf(1), bootstrapView, visits, quorum: readingOf(scene), atMs: NOW_MS }
}

function linesOf(scene: Scene): string {
  const survey = surveyOf(scene)
  return causesOf(survey, nodesOf(survey))
    .map(({ level, text, advice }) => `${level} ${text} -> ${advice}`)
    .join('\n')
}

const TWO_REFUSED = { 2: 'refused', 3: 'refused' } as const
const FULL = { fullDirectories: [{ directory: '/data', freeBytes: 0, reserveBytes: 1024 }] }

const nameTrouble = (nodeId: number, hasAddress: boolean) => ({
  nameTroubles: [{ host: `kafka-${nodeId}`, nodeId, text: `the lookup of kafka-${nodeId} takes 5.0 s`, hasAddress }]
})

const WELL = { oldestSyncMs: 0, disks: [], forwardedProducers: [], links: [], degraded: [] }
const HUNG = { ...WELL, oldestSyncMs: 4200, disks: [{ directory: '/data', waitMs: 4200, medianMs: 2 }] }
const unanswered = (brokerId: number) => [{ brokerId, waitMs: 9000, medianMs: 1, trouble: 'connection timed out' }]
const verdict = (cause: string, peers: number[] = [], returnsInMs = -1) => [
  { brokerId: 2, brokerEpoch: 7, cause, peers, leavesIsr: cause !== 'unreachable', count: 1, returnsInMs }
]
const withHealth = (...each: Status['health']): Scene => ({
  unheard: {},
  probes: {},
  status: Object.fromEntries(each.map((health, index) => [index + 1, { health: [health] }]))
})
const SHOP = {
  clientId: 'shop',
  principal: 'User:a',
  host: 'x',
  hostCount: 4,
  connections: 8,
  requestsPerSecond: 900,
  bytesPerSecond: 5000
}
const JUST_HUNG = { ...WELL, oldestSyncMs: 2000, disks: [{ directory: '/data', waitMs: 2000, medianMs: 2 }] }
const THIRD_DOWN: Scene = { reach: { 3: 'refused' }, fenced: [3], unheard: { 3: 60_000 }, probes: { 3: ['refused'] } }

const SCENES: Readonly<Record<string, readonly [Scene, RegExp]>> = {
  'a degraded broker is named with its hung disk': [
    withHealth({ ...WELL, degraded: verdict('disk-hangs') }, HUNG),
    /^problem the disk of broker 2 hangs: an fsync in \/data has been pending for 4s; it leads only [^\n]*$/
  ],
  'the producers that stay on a slow broker are named': [
    withHealth({ ...WELL, degraded: verdict('slow', [1, 3]) }, { ...WELL, forwardedProducers: ['shop'] }),
    /\nwarning producers of stock kafkajs still write through the slow broker 2: "shop" -> .*'moldau\/kafkajs'/
  ],
  'a saturated broker is named with its busiest clients': [
    {
      ...withHealth(),
      status: { 2: { saturation: [{ busyMsPerSecond: 990, cpuMsPerSecond: 200, clients: [SHOP] }] } }
    },
    /^warning broker 2 is saturated .*99%.*20% of a core.*"shop" .User:a at 4 addresses.* 900 requests.* -> raise its CPU/
  ],
  'a broker at its connection limit is named with the clients that have the most': [
    {
      ...withHealth(),
      status: { 2: { refusals: [{ limit: 'max.connections', connections: 9, clients: [{ ...SHOP, listener: 'A' }] }] } }
    },
    /^problem broker 2 has refused clients .* max.connections; open connections: 9, 8 from "shop" .User:a at x/
  ],
  'a hung disk is named without a verdict too': [withHealth(WELL, HUNG), /^problem the disk of broker 2 hangs[^\n]*$/],
  'a short wait for a disk is left to the controller': [withHealth(WELL, JUST_HUNG), /^$/],
  'with a voter down, a hung disk is named as early as the controller would': [
    { ...withHealth(WELL, JUST_HUNG), ...THIRD_DOWN },
    /^problem the disk of broker 2 hangs.*\nwarning broker 3 is down[^\n]*$/
  ],
  'a verdict that a disk is well again does not hide that it hangs': [
    { ...withHealth({ ...WELL, degraded: verdict('disk-hangs', [], 5000) }, HUNG), ...THIRD_DOWN },
    /^problem the disk of broker 2 hangs.*\nwarning broker 3 is down[^\n]*$/
  ],
  'a verdict that a disk is slow does not hide that it hangs': [
    { ...withHealth({ ...WELL, degraded: verdict('disk-slow') }, HUNG), ...THIRD_DOWN },
    /^problem the disk of broker 2 hangs.*\nwarning broker 3 is down[^\n]*$/
  ],
  'a controller that has resigned is not called cut off because a broker with a hung disk still names it': [
    { reach: { 3: 'refused' }, probes: { 3: ['refused'] }, withoutController: [1], status: { 2: { health: [HUNG] } } },
    /^problem 1 of 3 brokers is down: 3; the cluster has no controller.*\nproblem the disk of broker 2 hangs[^\n]*$/
  ],
  'a broker that the others cannot reach is named once': [
    withHealth({ ...WELL, links: unanswered(2), degraded: verdict('unreachable', [1, 3]) }),
    /^warning broker 2 cannot be reached by brokers 1, 3 \(connection timed out\)[^\n]*$/
  ],
  'a bad link is named without a verdict too': [
    withHealth({ ...WELL, links: unanswered(2) }),
    /^problem broker 1 cannot reach broker 2 \(connection timed out\)[^\n]*$/
  ],
  'a degraded broker that is well again is named with its wait': [
    withHealth({ ...WELL, degraded: verdict('disk-slow', [], 20_000) }),
    /^warning broker 2 has had trouble with its disk, and is healthy again.* -> it returns in 20s[^\n]*$/
  ],
  'a healthy cluster has no cause': [{ unheard: {}, probes: {} }, /^$/],
  'a controller that has not yet noticed the loss of its majority is not believed': [
    { reach: TWO_REFUSED, unheard: { 2: 900, 3: 900 }, probes: { 2: ['refused'], 3: ['refused'] } },
    /^problem 2 of 3 voters are down: 2, 3; [^\n]* -> start brokers 2, 3;[^\n]*$/
  ],
  'a dead and a paused voter get different advice': [
    { reach: { 2: 'refused', 3: 'silent' }, leader: -1, probes: { 2: ['refused'], 3: ['silent'] } },
    /^problem 2 of 3 voters are down or do not respond: 2, 3; .* -> start broker 2; check whether broker 3 is paused/
  ],
  'without a status, the voters come from the settings': [
    { reach: TWO_REFUSED, leader: -1, staticVoters: IDS },
    /^problem 2 of 3 voters are down: 2, 3;[^\n]*$/
  ],
  'a user without rights is told about brokers, and nothing about voters': [
    { reach: TWO_REFUSED, leader: -1, unheard: 'denied' },
    /^problem 2 of 3 brokers are down: 2, 3; the cluster has no controller -> start brokers 2, 3; do not format[^\n]*$/
  ],
  'a closed port of a broker that the controller hears is a wrong address': [
    { reach: { 3: 'refused' }, unheard: {}, probes: {} },
    /^problem broker 3 advertises kafka-3:9092, .* -> set advertised.listeners of broker 3[^\n]*$/
  ],
  'a closed port without a witness may be either': [
    { reach: { 3: 'refused' }, unheard: 'denied' },
    /^problem broker 3 advertises .* -> start broker 3 if it has stopped; if it runs, check[^\n]*$/
  ],
  'a name that has gone with its machine is not a wrong address': [
    { reach: { 3: 'unresolved' }, fenced: [3], unheard: { 3: 60_000 }, probes: { 3: ['silent'] } },
    /^warning broker 3 does not respond \(kafka-3:9092: the host name cannot be resolved\)[^\n]*$/
  ],
  'a node whose controller port is open is starting, not down': [
    { reach: { 3: 'refused' }, fenced: [3], unheard: {}, probes: {} },
    /^warning broker 3 is starting or stopping[^\n]*$/
  ],
  'a dead controller is replaced by the others': [
    { reach: { 3: 'refused' }, leader: 3, probes: { 3: ['refused'] } },
    /^problem 1 of 3 brokers is down: 3; the cluster has no controller -> start broker 3; the other voters should elect/
  ],
  'running voters that do not reach each other': [
    { leader: -1, probes: { 2: ['silent', 'host unreachable'], 3: ['silent'] } },
    /^problem the cluster has no controller; broker 1 cannot reach node 2 at kafka-2:9093: host unreachable -> check the network/
  ],
  'slow look-ups are named while the last addresses serve': [
    { unheard: {}, probes: {}, status: { 1: nameTrouble(2, true), 2: nameTrouble(1, true) } },
    /^warning brokers 1, 2 have trouble with host names: on broker 1, the lookup of kafka-2 takes 5.0 s -> check the name servers[^\n]*$/
  ],
  'slow look-ups come before the lack of a controller, and no firewall is blamed': [
    { leader: -1, probes: { 2: ['silent'] }, status: { 1: nameTrouble(2, false) } },
    /^problem broker 1 has trouble with host names: .*\nproblem the cluster has no controller; .* -> check the name servers of broker 1; [^\n]*$/
  ],
  'a broker that has just returned comes before its slow look-ups': [
    {
      unheard: {},
      probes: {},
      status: { 1: { health: [{ ...WELL, degraded: verdict('silent', [1, 3], 5000) }] }, 2: nameTrouble(1, true) }
    },
    /^warning broker 2 has had trouble with its links or its process.*\nwarning broker 2 has trouble with host names[^\n]*$/
  ],
  'a degraded broker comes before the look-ups of its name': [
    {
      unheard: {},
      probes: {},
      status: { 1: { health: [{ ...WELL, degraded: verdict('cut-off', [1, 3]) }], ...nameTrouble(2, true) } }
    },
    /^warning broker 2 is cut off from brokers 1, 3.*\nwarning broker 1 has trouble with host names[^\n]*$/
  ],
  'a broker that is cut off comes before its look-ups, and the network is blamed first': [
    { unheard: { 2: 9000 }, fenced: [2], probes: { 1: ['silent'] }, status: { 2: nameTrouble(1, true) } },
    /^warning broker 2 is cut off: .* -> check the network .*, then the name servers of broker 2;.*\nwarning broker 2 has trouble with host names[^\n]*$/
  ],
  'a silent broker comes before the look-ups of other names': [
    {
      reach: { 3: 'silent' },
      fenced: [3],
      unheard: { 3: 9000 },
      probes: { 3: ['silent'] },
      status: { 1: nameTrouble(2, true) }
    },
    /^warning broker 3 does not respond.*\nwarning broker 1 has trouble with host names[^\n]*$/
  ],
  'a fenced broker comes before a host without an address that is not a node': [
    { unheard: {}, fenced: [2], probes: {}, status: { 2: nameTrouble(-1, false) } },
    /^warning broker 2 runs, but is fenced.*\nproblem broker 2 has trouble with host names[^\n]*$/
  ],
  'the name of a dead node is not a cause': [
    {
      reach: { 3: 'refused' },
      fenced: [3],
      unheard: { 3: 60_000 },
      probes: { 3: ['silent'] },
      status: { 1: nameTrouble(3, true) }
    },
    /^warning broker 3 is down[^\n]*$/
  ],
  "slow look-ups on doctor's own machine are named": [
    { reach: { 3: 'slow look-up' }, unheard: {}, probes: {} },
    /^problem broker 3 advertises .* takes too long; .* -> check the name servers of this machine$/
  ],
  'an expired certificate at the port for clients': [
    { reach: { 2: 'rejected' }, unheard: {}, probes: {} },
    /^problem the certificate of broker 2 has expired[^\n]*$/
  ],
  'an expired certificate comes before the start that it prevents': [
    {
      reach: { 3: 'refused' },
      fenced: [3],
      unheard: { 3: 60_000 },
      probes: { 3: ['rejected', 'certificate has expired'] }
    },
    /^problem the certificate of node 3 has expired.*\nwarning broker 3 is starting[^\n]*$/
  ],
  'an expired certificate between the nodes comes before the lack of a controller': [
    {
      leader: -1,
      probes: {},
      status: { 2: { certificates: [{ listener: 'C', subject: 'CN=n', notAfterMs: NOW_MS - 60_000 }] } }
    },
    /^problem the certificate CN=n of broker 2 expired 1m ago.*\nproblem the cluster has no controller/
  ],
  'a lost majority comes before a full disk': [
    { reach: TWO_REFUSED, leader: -1, probes: { 2: ['refused'], 3: ['refused'] }, status: { 1: FULL } },
    /^problem 2 of 3 voters are down.*\nproblem the disk of broker 1 is full[^\n]*$/
  ]
}

for (const [name, [scene, expected]] of Object.entries(SCENES)) {
  test(name, async t => void t.match(linesOf(scene), expected))
}

test('if the bootstrap broker is cut off, the metadata are read from another broker', async t => {
  const scene = { leader: 2, withoutController: [1], unheard: { 1: 9000 }, fenced: [1], probes: {} }
  const { informed, hasController, nodes } = nodesOf(surveyOf(scene))
  t.strictSame([informed, hasController], [addressOf(2), true])
  t.strictSame(
    nodes.map(each => each.condition),
    ['cut off', 'running', 'running']
  )
})

test('the address of a console is a web address with a host that can be reached, or none', async t => {
  const status = {
    1: { consoleUrl: 'https://[::]:9094/' },
    2: { consoleUrl: 'http://web:80/' },
    3: { consoleUrl: 'javascript:alert(1)' }
  }
  const { nodes } = nodesOf(surveyOf({ unheard: {}, probes: {}, status }))
  t.strictSame(
    nodes.map(each => each.consoleUrl),
    ['https://kafka-1:9094/', 'http://web:80/', null]
  )
})

test('a cause comes before worse consequences, and checks that were left out for one reason share a line', async t => {
  const others = [
    ...named('clocks', [{ level: 'ok', text: 'fine' }]),
    ...['groups', 'queues', 'transactions'].flatMap(check => named(check, [unchecked(check, 'no time')])),
    ...named('certificates', [{ level: 'warning', text: 'expires' }]),
    ...named('queues', [{ level: 'warning', text: 'dead letters' }]),
    ...named('partitions', [{ level: 'problem', text: 'no leader' }]),
    ...named('disks', [{ level: 'problem', text: 'failed' }])
  ]
  t.strictSame(
    ordered(named('addresses', [{ level: 'warning', text: 'down' }]), others).map(each => each.text),
    [
      'down',
      'failed',
      'no leader',
      'dead letters',
      'expires',
      'groups, queues and transactions were not checked: no time',
      'fine'
    ]
  )
})

test('a controller that still answers without its majority counts as none', async t => {
  const { hasController, nodes } = nodesOf(surveyOf({ reach: TWO_REFUSED, unheard: { 2: 900, 3: 900 } }))
  t.strictSame([hasController, nodes.some(each => each.isController)], [false, false])
})

test('a voter that does not keep up is a problem if the majority needs it', async t => {
  const levelsOf = (scene: Scene) => {
    const reading = readingOf(scene) as QuorumReading
    const currentVoters = reading.currentVoters.map(each =>
      each.replicaId === 2 ? { ...each, logEndOffset: 8, lastCaughtUpTimestamp: NOW_MS - 9000 } : each
    )
    const survey = { ...surveyOf(scene), quorum: { ...reading, currentVoters } }
    return voterFindings(survey, nodesOf(survey)).map(({ level, text }) => `${level} ${text.split(':')[0]}`)
  }
  t.strictSame(levelsOf({ unheard: {}, probes: {} }), ['warning voter 2 fetches the metadata, but does not keep up'])
  t.strictSame(levelsOf(THIRD_DOWN), ['problem voter 2 fetches the metadata, but does not keep up'])
})

test('a node that returns with an expired certificate before it is fenced has no wrong address', async t => {
  const survey = surveyOf({
    reach: { 3: 'refused' },
    unheard: { 3: 3000 },
    probes: { 3: ['rejected', 'certificate has expired'] }
  })
  t.equal(nodesOf(survey).nodes[2]?.condition, 'starting')
})

test('a wrong clock is named with its node and its offset, or as a disagreement without a majority', async t => {
  const HOUR_MS = 3_600_000
  const textsOf = (clocks: Record<number, [offsetMs: number, doubtMs: number]>) => {
    const status = Object.fromEntries(
      Object.entries(clocks).map(([id, [offsetMs, doubtMs]]) => [
        id,
        { clock: [{ clockMs: NOW_MS, offsetMs, doubtMs }] }
      ])
    )
    return clockFindings(surveyOf({ probes: {}, unheard: {}, status })).map(each => `${each.level} ${each.text}`)
  }
  t.strictSame(textsOf({ 2: [1500, 0] }), ['ok the clocks of the controller and of this machine agree'])
  t.strictSame(textsOf({ 2: [-2 * HOUR_MS, 0] }), [
    "warning the clock of node 2 is 2h behind the other brokers' clocks"
  ])
  t.match(
    textsOf({ 1: [0, HOUR_MS], 2: [0, HOUR_MS] }).join(),
    /^warning .* 1h apart, and no majority agrees: node 1 has 2027/
  )
})

test('records that were quarantined after an unclean election are named with their place', async t => {
  const truncatedRecords = [{ count: 3, bytes: 2048, newest: '/data/orders-0.cut000003-stray' }]
  t.strictSame(
    truncatedRecordFindings([{ nodeId: 2, truncatedRecords }]).map(each => each.text),
    [
      'broker 2 keeps 2.0 KB of possibly acknowledged records that an election has removed, in /data/orders-0.cut000003-stray and 2 more directories'
    ]
  )
})

test('voters without their data are the cause if they leave no majority', async t => {
  const scene: Scene = { reach: TWO_REFUSED, probes: {}, empty: [2, 3] }
  t.match(linesOf(scene), /^problem 2 of 3 voters have lost their data: 2, 3; .*'moldau quorum recover'.*$/)
  t.match(linesOf({ ...scene, empty: [2], probes: { 3: ['refused'] } }), /broker 3 is down; .* -> start broker 3; if/)
  t.notMatch(linesOf({ reach: { 2: 'refused' }, probes: {}, empty: [2] }), /recover/)
})

test('a running voter of an old release is a problem, although the quorum works', async t => {
  t.match(linesOf({ probes: {}, oldVoter: 3 }), /^problem voter 3 runs a moldau release before .* release by release/)
  const outage: Scene = { reach: { 2: 'refused' }, probes: { 2: ['refused'] }, oldVoter: 3 }
  t.match(linesOf(outage), /^problem voter 3 runs a moldau release before .*broker 2 is down/s)
})

test('missing voters and a lowered min.insync.replicas are warnings', async t => {
  const adviceOf = (voters: number, facts: Partial<Status['redundancy'][number]>) => {
    const redundancy = [{ expectedVoters: 0, controllerIds: IDS, loweredTopics: 0, ...facts }]
    const scene = { unheard: {}, probes: {}, status: { 1: { redundancy } } }
    const { currentVoters: all, ...reading } = readingOf(scene) as QuorumReading
    const quorum = { ...reading, currentVoters: all.slice(0, voters), observers: all.slice(voters) }
    return redundancyFindings({ ...surveyOf(scene), quorum })
      .map(each => each.advice)
      .join()
  }
  t.equal(adviceOf(1, {}), 'moldau quorum add 2; moldau quorum add 3')
  t.equal(adviceOf(2, { expectedVoters: 3 }), 'moldau quorum add 3')
  t.equal(adviceOf(3, { expectedVoters: 3 }), '')
  t.equal(adviceOf(1, { controllerIds: [1] }), '')
  t.match(adviceOf(2, { controllerIds: [1, 2] }), /^start 1 more controller/)
  t.match(adviceOf(3, { expectedVoters: 5 }), /^start 2 more controllers/)
  t.match(adviceOf(3, { loweredTopics: 1 }), /the setting is restored/)
})
