// The parts of `.ci/run`, with their commands and tools. sets.ts says what each set is for.
import { MIXED_VARIANT_NAMES } from './interop/move/mixed/mixed.ts'
import type { SetName } from './sets.ts'

export type RunName = Exclude<SetName, 'short'>

export interface Part {
  readonly name: string
  readonly sets: readonly RunName[]
  readonly about: string
  /** For bash. $FRESH_SEED is new in each run, and $TOOLS is the directory of the installed tools. */
  readonly command: string
  /** The groups of tools that .ci/install must provide. */
  readonly tools?: readonly string[]
  readonly suites?: readonly string[]
  /** By default, the command prints a line `N passed, N failed`. */
  readonly counts?: 'as one'
}

const ALWAYS = ['ci', 'full', 'release'] as const
const FROM_FULL = ['full', 'release'] as const

const SOURCE_PARTS: readonly Part[] = [
  { name: 'short', sets: ['ci'], about: "the README's test command", command: 'npm test' },
  {
    name: 'lint',
    sets: ALWAYS,
    about: 'format, lint and unused code',
    command: 'npm run --silent lint',
    counts: 'as one'
  },
  {
    name: 'types',
    sets: ALWAYS,
    about: "the types of all sources, and of the console's page",
    command: 'npm run --silent typecheck',
    counts: 'as one'
  },
  {
    name: 'workflows',
    sets: ALWAYS,
    about: 'actionlint on the hosted workflows',
    command: `type -P actionlint >/dev/null || exec echo 'skip    workflows: missing tool: actionlint'; actionlint .github/workflows/*.yml`,
    tools: ['actionlint'],
    counts: 'as one'
  },
  {
    name: 'ci-files',
    sets: ['ci'],
    about: 'the test files of the set ci, in their long form',
    command: 'npm test -- --set ci',
    tools: ['browser', 'helm']
  },
  {
    name: 'files',
    sets: ['full'],
    about: 'the test files up to the set full, in their long form and with a fresh seed',
    command: 'npm test -- --set full --seed $FRESH_SEED',
    tools: ['browser', 'helm']
  },
  {
    name: 'files-all',
    sets: ['release'],
    about: 'all test files, each in its own process',
    command: 'npm test -- --set release --seed $FRESH_SEED',
    tools: ['browser', 'helm']
  }
]

/** Suites with real clients (interop/). Each is listed under the first set that runs it. */
interface SuiteGroup extends Partial<Record<RunName, readonly string[]>> {
  readonly name: string
  readonly about: string
  readonly tools: readonly string[]
}

const SUITE_GROUPS: readonly SuiteGroup[] = [
  {
    name: 'clients',
    about: "Kafka's clients, tools and frameworks",
    tools: ['clients', 'java', 'compilers', 'go'],
    ci: [
      'compression',
      'fault-table-quick',
      'group-protocols',
      'java-files',
      'java-tools',
      'java-transactions',
      'kafkajs',
      'kcat',
      'protoc',
      'python',
      'replicas',
      'security',
      'stock-producers',
      'transactions',
      'voters'
    ],
    full: [
      'avro-java',
      'client-package',
      'connect',
      'group-protocols-three',
      'java-cluster',
      'java-groups',
      'kafkajs-mocks',
      'librdkafka',
      'librdkafka-acls',
      'librdkafka-consumer',
      'librdkafka-share',
      'librdkafka-three',
      'mirror-maker',
      'node-rdkafka',
      'platformatic',
      'queue-client',
      'running-groups',
      'schemas',
      'tracing'
    ],
    release: [
      'librdkafka-consumer-acls',
      'librdkafka-delayed',
      'librdkafka-noautocreate',
      'librdkafka-producer-acls',
      'librdkafka-three-noautocreate',
      'streams'
    ]
  },
  {
    name: 'kafka',
    about: 'comparison with Apache Kafka, migration and mirroring',
    tools: ['clients', 'java'],
    ci: ['differential'],
    full: ['differential-rights', 'mirror', 'mixed', 'move', 'move-in', 'replay-on-kafka'],
    release: ['mixed-group']
  },
  {
    name: 'operations',
    about: 'commands, rolling upgrades, object stores, the package and its release',
    tools: ['clients', 'java', 'compilers', 's3', 'postgres', 'helm'],
    ci: ['commands', 'installed', 'last-release', 'readme', 'upgrade'],
    full: ['alerts', 'publishing', 'test-kit', 'tiering', 'upgrade-grown', 'upgrade-levels'],
    release: ['securing']
  },
  {
    name: 'fault-table',
    about: 'moldau/kafkajs under faults, compared with stock kafkajs and the last release',
    tools: [],
    release: ['fault-table']
  },
  {
    name: 'manual',
    about: 'the commands and programs of the guides',
    tools: ['clients', 'java', 'compilers', 's3', 'postgres'],
    release: ['manual']
  },
  { name: 'kafkajs-tests', about: "kafkajs's own tests", tools: ['clients'], release: ['kafkajs-own-tests'] },
  { name: 'installers', about: 'npm, pnpm, yarn, Bun and Deno', tools: [], release: ['installers'] },
  { name: 'power-cuts', about: 'a broker on a file system that loses power', tools: [], release: ['power-cuts'] },
  {
    name: 'container',
    about: 'the image and the compose files',
    tools: ['containers', 'hadolint'],
    release: ['container']
  },
  {
    name: 'chart',
    about: 'the Helm chart on a kubelet',
    tools: ['containers', 'cluster', 'helm', 'containerd'],
    release: ['chart']
  },
  { name: 'arm', about: 'Node.js for ARM64, in an emulator', tools: ['platforms'], release: ['arm'] },
  { name: 'musl', about: 'Node.js with the C library of Alpine', tools: ['platforms'], release: ['musl'] },
  { name: 'wine', about: 'Node.js for Windows', tools: ['wine'], release: ['wine'] }
]

function interop(suites: readonly string[], ...flags: string[]): Pick<Part, 'command' | 'suites'> {
  const words = ['--build', ...flags, ...suites.map(name => `--only ${name}`)]
  return { command: `npm run --silent interop -- ${words.join(' ')}`, suites }
}

function partsOfGroup(group: SuiteGroup): Part[] {
  const { name, about, ci = [], full = [], release = [] } = group
  // Every suite ends with the alert rules.
  const tools = [...group.tools, 'prometheus']
  if (ci.length + full.length === 0) return [{ name, sets: ['release'], about, tools, ...interop(release) }]
  // Each variant of `mixed` takes minutes, and is a separate part.
  const all = [...ci, ...full, ...release].filter(suite => suite !== 'mixed')
  return [
    { name, sets: ['full'], about, tools, ...interop([...ci, ...full], '--fast') },
    { name: `${name}-all`, sets: ['release'], about: `the part ${name} with all variants`, tools, ...interop(all) }
  ]
}

function partOfMixed(variant: string): Part {
  return {
    name: `mixed-${variant.toLowerCase().replace(/[ -]+/g, '-')}`,
    sets: ['release'],
    about: 'a cluster of both Kafka and moldau nodes',
    tools: ['clients', 'java', 'prometheus'],
    ...interop(['mixed'], `--check '${variant}'`)
  }
}

const CI_SUITES = SUITE_GROUPS.flatMap(group => group.ci ?? [])

const SUITE_PARTS: readonly Part[] = [
  {
    name: 'ci-suites',
    sets: ['ci'],
    about: 'some suites with real clients',
    tools: ['clients', 'java', 'prometheus'],
    ...interop(CI_SUITES, '--fast')
  },
  ...SUITE_GROUPS.flatMap(partsOfGroup),
  ...MIXED_VARIANT_NAMES.map(partOfMixed)
]

const SIMULATOR_MODES = [
  '--clients kafkajs',
  '--clients kafkajs --faults none',
  '--clients moldau/kafkajs',
  '--with all',
  '--brokers 6 --machines 3',
  '--defaults',
  '--defaults --with voters',
  '--mirror',
  '--backup',
  '--lifecycle'
]

const SEARCH_PARTS: readonly Part[] = [
  {
    name: 'simulator',
    sets: ['full'],
    about: 'simulated clusters with fresh seeds',
    command: 'npm run --silent soak -- --seed $FRESH_SEED --runs 2 --hours 0.03',
    counts: 'as one'
  },
  {
    name: 'simulator-modes',
    sets: FROM_FULL,
    about: 'a fresh seed in each other mode of the simulator',
    command: SIMULATOR_MODES.map(mode => `node build/bin/moldau.cjs sim --seed $FRESH_SEED --hours 0.02 ${mode}`).join(
      ' && '
    ),
    counts: 'as one'
  },
  {
    name: 'applications',
    sets: FROM_FULL,
    about: 'generated applications with fresh seeds',
    command: 'npm run --silent applications -- --seed $FRESH_SEED --minutes 6'
  },
  {
    name: 'simulator-long',
    sets: ['release'],
    about: 'more and longer simulated runs',
    command: 'npm run --silent soak -- --seed $FRESH_SEED --runs 6 --hours 0.05',
    counts: 'as one'
  },
  {
    name: 'crashes',
    sets: ['full'],
    about: 'logs on a disk that crashes, with fresh seeds',
    command: 'npm run --silent crash -- --from $FRESH_SEED --seeds 500',
    counts: 'as one'
  },
  {
    name: 'crashes-long',
    sets: ['release'],
    about: 'the same with more seeds',
    command: 'npm run --silent crash -- --from $FRESH_SEED --seeds 2000',
    counts: 'as one'
  },
  {
    name: 'kills',
    sets: FROM_FULL,
    about: 'a broker is killed during writes, with a fresh seed',
    command: 'npm run --silent kill -- --seed $FRESH_SEED --rounds 30',
    counts: 'as one'
  },
  {
    name: 'fuzz',
    sets: FROM_FULL,
    about: 'mutated bytes for every decoder, with fresh seeds',
    command: 'npm run --silent fuzz -- --seed $FRESH_SEED',
    counts: 'as one'
  },
  {
    name: 'known-bugs',
    sets: ['full'],
    about: 'test files catch each bug of mutation/bug-list.ts',
    command: 'node test/mutation/known-bugs.ts --no-control'
  },
  {
    name: 'known-bugs-control',
    sets: ['release'],
    about: 'the same, after these files have passed without the bugs',
    command: 'node test/mutation/known-bugs.ts'
  },
  {
    name: 'plants',
    sets: ['release'],
    about: 'the simulator finds each planted bug, with its stored seed',
    command: 'node test/simulate/plants/main.ts'
  },
  {
    name: 'plants-control',
    sets: ['release'],
    about: 'the stored seeds find nothing without the bugs',
    command: 'node test/simulate/plants/main.ts --control'
  }
]

export const PARTS: readonly Part[] = [...SOURCE_PARTS, ...SUITE_PARTS, ...SEARCH_PARTS]

export function partsOf(set: RunName): Part[] {
  return PARTS.filter(({ sets }) => sets.includes(set))
}
