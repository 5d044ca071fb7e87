// The benchmark rows about TLS, logins and ACLs. Each row has brokers of its own (scripts/bench/subjects/secured-brokers.ts).

import { atRate } from '../client/pace.ts'
import { Pipe } from '../client/pipe.ts'
import { prepareAccess } from '../client/secure-client.ts'
import { Histogram } from '../histogram.ts'
import type { Outcome, Row, Scene, SecuredBroker, Stage } from '../workload.ts'
import { setUpComparison } from './acls.ts'
import { setUpFetch } from './fetch.ts'
import { in64k, setUpProduce, single } from './produce.ts'

const LOGINS_PER_SECOND = 100
/** Extra logins for the warm-up. At LOGINS_PER_SECOND, the usual warm-up has too few logins to trigger JIT
 *  compilation. */
const WARM_LOGINS = 3000
const HOT_FETCH = { connections: 4, depth: 2, partitionBytes: 1 << 20, logBytes: 32 << 20, inOrder: false }

async function over(protocol: 'SSL' | 'SASL_SSL', scene: Scene): Promise<Scene> {
  return { ...scene, bootstrap: await prepareAccess(scene.secured?.[0] as SecuredBroker, protocol) }
}

async function setUpLogins({ bootstrap }: Scene): Promise<Stage> {
  const logIn = async (): Promise<void> => (await Pipe.open(bootstrap)).close()
  for (let count = 0; count < WARM_LOGINS; count += 4) await Promise.all(Array.from({ length: 4 }, logIn))
  const measure = async (seconds: number): Promise<Outcome> => {
    const latency = new Histogram()
    const logins: Promise<void>[] = []
    const startedMs = performance.now()
    await atRate(LOGINS_PER_SECOND, seconds, (_, dueMs) => {
      logins.push(logIn().then(() => latency.record(performance.now() - dueMs)))
    })
    await Promise.all(logins)
    const tookSeconds = (performance.now() - startedMs) / 1000
    return { seconds: tookSeconds, requests: logins.length, records: 0, bytes: 0, wireBytes: 0, latency }
  }
  return { measure, close: async () => {} }
}

const one = { group: 'security', durability: 'page-cache', secured: ['without-authorizer'] } as const
const compared = {
  group: 'acls',
  durability: 'page-cache',
  unit: 'requests',
  secured: ['with-authorizer', 'without-authorizer'],
  shows: [
    { name: 'addedCpuPercent', unit: '% more CPU' },
    { name: 'cpuMicrosPerRequest', unit: 'us' }
  ]
} as const

export const SECURITY: readonly Row[] = [
  {
    ...one,
    name: 'tls-produce',
    unit: 'bytes',
    what: 'as produce-1p, over TLS 1.3 with AES-256-GCM',
    goal: { label: 'produce over TLS', atMost: { cpu: 0.7 } },
    setUp: async scene => setUpProduce(await over('SSL', scene), in64k)
  },
  {
    ...one,
    name: 'tls-fetch',
    unit: 'bytes',
    what: 'as fetch-1m, over TLS 1.3 with AES-256-GCM',
    goal: { label: 'fetch over TLS', atMost: { cpu: 0.7 } },
    setUp: async scene => setUpFetch(await over('SSL', scene), HOT_FETCH)
  },
  {
    ...one,
    name: 'logins',
    unit: 'requests',
    what: '100 new connections a second, each with a full TLS handshake and a SCRAM-SHA-512 login',
    goal: { label: '100 logins/s with TLS and SCRAM', atMost: { cpu: 0.7 } },
    shows: [
      { name: 'p50Ms', unit: 'ms p50' },
      { name: 'p99Ms', unit: 'p99' },
      { name: 'cpuMicrosPerRequest', unit: 'us' }
    ],
    ratios: { rate: 'p99Ms', cpu: 'cpuMicrosPerRequest' },
    setUp: async scene => setUpLogins(await over('SASL_SSL', scene))
  },
  {
    ...compared,
    name: 'acls-produce',
    what: 'as small-5, with 10,000 ACLs, against a broker without an authorizer',
    goal: { label: 'small produce with 10,000 ACLs', within: { addedCpuPercent: 3 } },
    setUp: scene => setUpComparison(scene, each => setUpProduce(each, single))
  },
  {
    ...compared,
    name: 'acls-control',
    secured: ['without-authorizer', 'without-authorizer'],
    what: 'as acls-produce, but neither broker has an authorizer: shows the error of the comparison',
    setUp: scene => setUpComparison(scene, each => setUpProduce(each, single))
  }
]
