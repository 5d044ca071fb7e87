// Runs librdkafka's own tests, each in a process of its own. librdkafka-allow.txt lists them. Their quick mode (-Q) is
// not used, because it skips tests and reports them as passed.
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { STANDARD_AUTHORIZER } from '../../../broker/config/settings/security.ts'
import { kafkaJars } from '../../../scripts/kafka/java-program.ts'
import { type Outcome, run } from '../../../scripts/kafka/process.ts'
import { SHORT_LIVED_JVM } from '../../../scripts/kafka/tools.ts'
import { missingTool, notBuilt } from '../../missing-tools.ts'
import { librdkafkaTests } from '../frame/cache.ts'
import { excuseAllGroups } from '../frame/health.ts'
import type { Checks, Suite, Target } from '../frame/suite.ts'
import { serveToolScripts } from '../frame/tool-scripts.ts'

interface Entry {
  number: string
  /** The number of the test, its name, and the sub-test. */
  title: string
  subtest: string | undefined
  limitMs: number
  flags: string[]
}

const settings = { 'num.partitions': '4', 'group.initial.rebalance.delay.ms': '3000', 'delete.topic.enable': 'true' }
const SINGLE_REPLICAS = 'its tests leave topics with one replica on three brokers'

export const librdkafka: Suite = {
  name: 'librdkafka',
  settings: { ...settings, 'auto.create.topics.enable': 'true' },
  async run(target, checks) {
    await runAll(target, checks, 'classic')
    // The long tests let members time out, rebalance often, and leave records uncommitted.
    if (!target.fast) await excuseAllGroups(target)
  }
}

export const librdkafkaNoAutoCreate: Suite = {
  name: 'librdkafka-noautocreate',
  settings: { ...settings, 'auto.create.topics.enable': 'false' },
  run: (target, checks) => runAll(target, checks, 'noautocreate')
}

/** Runs the same tests as `librdkafka`, and also the tests that need three brokers. */
export const librdkafkaThree: Suite = {
  name: 'librdkafka-three',
  unhealthy: SINGLE_REPLICAS,
  settings: {
    ...librdkafka.settings,
    'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector'
  },
  nodes: 3,
  run: (target, checks) => runAll(target, checks, 'classic')
}
export const librdkafkaThreeNoAutoCreate: Suite = {
  ...librdkafkaNoAutoCreate,
  name: 'librdkafka-three-noautocreate',
  unhealthy: SINGLE_REPLICAS,
  nodes: 3
}

export const librdkafkaConsumer: Suite = {
  ...librdkafkaThree,
  name: 'librdkafka-consumer',
  run: (target, checks) => runAll(target, checks, 'consumer')
}

export const librdkafkaShare: Suite = {
  name: 'librdkafka-share',
  unhealthy: 'its tests reject jobs without a dead-letter topic',
  settings: { ...librdkafka.settings, 'group.share.min.record.lock.duration.ms': '1000' },
  nodes: 3,
  run: (target, checks) => runAll(target, checks, 'share')
}

export const librdkafkaAcls: Suite = {
  name: 'librdkafka-acls',
  settings: {
    ...librdkafka.settings,
    'authorizer.class.name': STANDARD_AUTHORIZER,
    'allow.everyone.if.no.acl.found': 'true'
  },
  run: (target, checks) => runAll(target, checks, 'acls')
}

export const librdkafkaConsumerAcls: Suite = {
  ...librdkafkaAcls,
  name: 'librdkafka-consumer-acls',
  run: (target, checks) => runAll(target, checks, 'consumer-acls')
}

/** Test 0115 asserts that two calls of produce() return before the response to the first arrives. On loopback, a
 *  response can be faster than a thread that waits for a core. */
export const librdkafkaProducerAcls: Suite = {
  ...librdkafkaAcls,
  name: 'librdkafka-producer-acls',
  responseDelayMs: 200,
  run: (target, checks) => runAll(target, checks, 'producer-acls')
}

/** A sub-test of 0081 closes static members, sleeps for exactly their session timeout, and deletes their groups. The
 *  delay of the last response gives the sessions time to end. */
export const librdkafkaDelayed: Suite = {
  ...librdkafka,
  name: 'librdkafka-delayed',
  responseDelayMs: 200,
  run: (target, checks) => runAll(target, checks, 'delayed')
}

/** With the consumer protocol, test 0118 assumes that its first consumer joins first. If the second one gets all
 *  partitions, it has to give up two, and rightly commits them. */
const JOINED_IN_REVERSE =
  /#consumer-3: _ASSIGN_PARTITIONS: 4 .*#consumer-3: _REVOKE_PARTITIONS: 2 .*commit to fail, but got NO_ERROR/s

/** With the consumer protocol, librdkafka never joins again if unsubscribe() and subscribe() are called during a
 *  revocation, also with its own mock broker. Test 0045 does that if a heartbeat returns between two of its calls. The
 *  last callbacks are then two revocations and an empty assignment. */
function hasUnsubscribedInRevocation(output: string): boolean {
  const callbacks = output.match(/(REVOKE|ASSIGN)_PARTITIONS: \d+/g) ?? []
  const isStuck = /^REVOKE.*,REVOKE.*,ASSIGN_PARTITIONS: 0$/.test(callbacks.slice(-3).join())
  return isStuck && /do_test_subscribe_many_updates:\d+: Expected assignment not found/.test(output)
}

/** The passes through librdkafka-allow.txt, each with its environment variables. A pass other than `classic` runs the
 *  tests that are flagged with the name of that pass. */
const PASSES = {
  classic: {},
  noautocreate: {},
  consumer: { TEST_CONSUMER_GROUP_PROTOCOL: 'consumer' },
  acls: {},
  'consumer-acls': { TEST_CONSUMER_GROUP_PROTOCOL: 'consumer' },
  'producer-acls': {},
  delayed: {},
  share: { TEST_KAFKA_VERSION: '4.3.0' }
}
type Pass = keyof typeof PASSES

/** Reads a list that is beside this file. Returns the words of each line, without comments after `#`. */
export function rowsOf(file: string): string[][] {
  return readFileSync(resolve('test/interop/clients', file), 'utf8')
    .split('\n')
    .map(line => line.replace(/#.*/, '').trim())
    .filter(line => line !== '')
    .map(line => line.split(/\s+/))
}

function entriesOf(pass: Pass, { fast, bootstrap }: Target): Entry[] {
  const isCluster = bootstrap.includes(',')
  return rowsOf('librdkafka-allow.txt')
    .map(entryOf)
    .filter(({ flags }) =>
      pass === 'classic'
        ? !['noautocreate', 'share', 'acls', 'producer-acls', 'delayed'].some(flag => flags.includes(flag))
        : flags.includes(pass)
    )
    .filter(({ flags }) => !fast || flags.includes(isCluster && pass === 'classic' ? 'cluster' : 'fast'))
    .filter(({ flags }) => isCluster || !flags.includes('three'))
}

function entryOf([number = '', name = '', ...flags]: string[]): Entry {
  const option = (key: string) => flags.find(flag => flag.startsWith(`${key}=`))?.slice(key.length + 1)
  const subtest = option('subtest')
  const title = subtest === undefined ? `${number} ${name}` : `${number} ${name} ${subtest}`
  return { number, title, subtest, limitMs: Number(option('limit') ?? 300) * 1000, flags }
}

async function runAll(target: Target, checks: Checks, pass: Pass): Promise<void> {
  if (!existsSync(join(librdkafkaTests, 'test-runner'))) {
    return checks.skip('all', notBuilt('librdkafka'))
  }
  const entries = entriesOf(pass, target).filter(entry => checks.wants(entry.title))
  if (entries.length === 0) return checks.notApplicable('all', 'the options select no test of this suite')
  const environment = { ...(await prepare(target)), ...PASSES[pass] }
  const { tools } = target
  const close = tools && (await serveToolScripts(tools, join(kafkaPath(target), 'bin'), ['kafka-topics', 'kafka-acls']))
  try {
    await runEntries(entries, target, environment, checks)
  } finally {
    close?.()
  }
}

async function runEntries(
  entries: readonly Entry[],
  target: Target,
  environment: Record<string, string>,
  checks: Checks
): Promise<void> {
  // The tests spend most of their time waiting, so several of them run at the same time. The tests that are marked
  // `alone` must run on their own.
  const together = entries.filter(entry => !entry.flags.includes('alone'))
  const lane = async (): Promise<void> => {
    for (let entry = together.shift(); entry !== undefined; entry = together.shift()) {
      await runOne(entry, target, environment, checks)
    }
  }
  await Promise.all(Array.from({ length: Number(process.env.MOLDAU_INTEROP_LANES ?? 4) }, lane))
  for (const entry of entries.filter(each => each.flags.includes('alone'))) {
    await runOne(entry, target, environment, checks)
  }
}

/** The folder that the tests take for an installation of Kafka. */
const kafkaPath = (target: Target): string => join(target.scratch, 'kafka')

/** Prepares the environment of the tests, and what those with Java programs need. */
async function prepare(target: Target): Promise<Record<string, string>> {
  const conf = join(target.scratch, 'test.conf')
  const shim = kafkaPath(target)
  writeFileSync(conf, `bootstrap.servers=${target.bootstrap}\n`)
  const common = {
    LD_LIBRARY_PATH: '../src:../src-cpp',
    RDKAFKA_TEST_CONF: conf,
    CI: '1',
    TEST_KAFKA_VERSION: '4.1.0',
    BROKERS: target.bootstrap.split(',')[0] ?? ''
  }
  if (target.tools === undefined) return common
  mkdirSync(join(shim, 'bin'), { recursive: true })
  // The tests compile their Java programs against libs/, and put the folder of the classes into CLASSPATH.
  const libs = join(shim, 'libs')
  mkdirSync(libs)
  for (const jar of new Set(await kafkaJars(target.tools))) symlinkSync(jar, join(libs, basename(jar)))
  const runClass = `#!/bin/sh\nexec java ${SHORT_LIVED_JVM} -cp "$CLASSPATH:${libs}/*" "$@"\n`
  writeFileSync(join(shim, 'bin', 'kafka-run-class.sh'), runClass, { mode: 0o755 })
  return { ...common, KAFKA_PATH: shim }
}

async function runOne(
  entry: Entry,
  target: Target,
  environment: Record<string, string>,
  checks: Checks
): Promise<void> {
  if (entry.flags.includes('no-broker')) {
    return checks.notApplicable(
      entry.title,
      'it times librdkafka against its own mock, and never connects to the broker'
    )
  }
  if (entry.flags.includes('java') && (target.tools === undefined || !hasRapidJson())) {
    return checks.skip(entry.title, missingTool('rapidjson', 'at the build of the tests, which also need Kafka'))
  }
  // The test runner cuts the path of its report after 127 characters.
  const file = join(target.scratch, `${entry.number} ${entry.subtest ?? 'all'}`.replace(/\W+/g, '-'))
  const report = `${file}.json`
  const scenario = entry.flags.includes('noautocreate') ? ['-s', 'noautocreate'] : []
  const subtests: Record<string, string> = entry.subtest === undefined ? {} : { SUBTESTS: entry.subtest }
  const begin = performance.now()
  const outcome = await run('./test-runner', ['-p1', '-L', ...scenario], {
    cwd: librdkafkaTests,
    env: { ...environment, ...subtests, TESTS: entry.number, TEST_REPORT: report },
    limitMs: entry.limitMs
  })
  const output = outcome.stdout + outcome.stderr
  writeFileSync(`${file}.out`, output)
  const isConsumerProtocol = environment.TEST_CONSUMER_GROUP_PROTOCOL === 'consumer'
  if (entry.number === '0118' && isConsumerProtocol && JOINED_IN_REVERSE.test(output)) {
    return checks.notApplicable(entry.title, 'its consumers have joined in the reverse order')
  }
  if (entry.number === '0045' && isConsumerProtocol && hasUnsubscribedInRevocation(output)) {
    return checks.notApplicable(entry.title, 'librdkafka has lost its subscription in a revocation')
  }
  const why = judge(report, outcome) ?? judgeSubtest(entry, outcome)
  if (why === undefined) checks.pass(entry.title, performance.now() - begin)
  else checks.fail(entry.title, `${why}\n${tail(outcome)}`)
}

function hasRapidJson(): boolean {
  return readFileSync(join(librdkafkaTests, '../config.h'), 'utf8').includes('WITH_RAPIDJSON 1')
}

/** Returns why a test failed, or undefined if it passed. Uses the report and not the exit code, because the test runner
 *  may crash after all tests have passed. */
function judge(report: string, outcome: Outcome): string | undefined {
  if (outcome.timedOut) return 'not finished within its limit'
  if (!existsSync(report)) return `no report, status ${outcome.code}`
  const { tests } = JSON.parse(readFileSync(report, 'utf8')) as {
    tests: Record<string, { state: string; duration: number }>
  }
  const ran = Object.entries(tests).filter(([, test]) => test.state !== 'SKIPPED')
  const bad = ran.filter(([, test]) => test.state !== 'PASSED' || test.duration === 0)
  if (bad.length > 0)
    return bad.map(([test, { state, duration }]) => `${test}: ${state} after ${duration} s`).join(', ')
  return ran.length === 0 ? `nothing ran: ${Object.keys(tests).join(', ')}` : undefined
}

/** Checks that the sub-test has really run. librdkafka reports PASSED even if the sub-test does not exist or was
 *  skipped. */
function judgeSubtest({ subtest }: Entry, { stdout, stderr }: Outcome): string | undefined {
  if (subtest === undefined) return undefined
  const lines = `${stdout}\n${stderr}`.split('\n').filter(line => line.includes(subtest))
  return lines.some(line => line.includes('PASS')) ? undefined : `the sub-test did not run: ${lines.join(' ')}`
}

function tail(outcome: Outcome): string {
  const lines = `${outcome.stdout}\n${outcome.stderr}`.split('\n')
  // librdkafka's log marks each lost connection with |FAIL|, and these lines would hide the failed assertion.
  const failed = lines.filter(line => /TEST FAILURE|failed at|assert|Assertion/.test(line)).slice(0, 12)
  return [...failed, '...', ...lines.slice(-12)].join('\n')
}
