// Every dialog of the console that changes something, for dialogs.test.ts. Each scene of a row gets a new `name`.
import type { Page } from 'playwright-core'
import { beginRun, runStateOf } from '../../../clients/operations/balance/run-state.ts'
import { GroupMember } from '../../../clients/operations/requests/group-member.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { until } from '../../harness/waiting.ts'
import { allow, send } from './secured-console.ts'
import type { Workbench } from './workbench.ts'

export interface Scene {
  readonly bench: Workbench
  readonly page: Page
  readonly name: string
}

export interface Row {
  /** The file below clients/console/page, and the component. */
  readonly dialog: string
  /** Returns the path of the page. */
  readonly prepare: (scene: Scene) => Promise<string>
  /** Opens the dialog, and fills it in until `verb` can be pressed. */
  readonly open: (scene: Scene) => Promise<void>
  readonly verb: string | RegExp
  /** The button that requests a new preview. */
  readonly preview?: string
  /** What the action changes. */
  readonly state: (scene: Scene) => Promise<unknown>
  readonly done: unknown
  /** What a second user does while the dialog is open. */
  readonly interfere: (scene: Scene) => Promise<unknown>
  /** The confirmation is then refused and changes nothing, or it leads to a state with both changes. */
  readonly outcome: { readonly refusal: RegExp } | { readonly state: unknown }
}

/** Dialogs without an action on the cluster, and the parts that others are made of. */
export const HARMLESS = [
  'components/ui.tsx Dialog',
  'components/forms.tsx ActionDialog',
  'components/forms.tsx PreviewDialog',
  'records/produce.tsx WriteDialog',
  'records/columns.tsx ColumnsDialog',
  'records/download.tsx DownloadDialog',
  'security/users.tsx Saved'
]

const press = (page: Page, name: string | RegExp) => page.getByRole('button', { name, exact: true }).click()
const field = (page: Page, label: string) =>
  page
    .locator('dialog')
    .getByLabel(new RegExp(`^${label}`))
    .first()

/** Presses the button, and then fills in these fields by their labels. */
async function opened(page: Page, button: string, fields: Readonly<Record<string, string>> = {}): Promise<void> {
  await press(page, button)
  for (const [label, text] of Object.entries(fields)) await field(page, label).fill(text)
}

const withTopic =
  (part = '') =>
  async ({ bench, name }: Scene): Promise<string> => {
    await bench.topic(name, 10)
    return `topics/${name}${part}`
  }

async function withGroup({ bench, name }: Scene): Promise<string> {
  await bench.topic(name, 10)
  await bench.commit(name, 8)
  return `groups/${name}`
}

async function withQueue({ bench, name }: Scene): Promise<string> {
  await bench.queue(name, 3)
  return `groups/${name}`
}

async function withSubject({ bench, name }: Scene): Promise<string> {
  await bench.do(`POST subjects/${name}/versions`, { schema: '"int"' })
  return `schemas/${name}`
}

async function createdAgain({ bench, name }: Scene): Promise<void> {
  await bench.do(`DELETE topics/${name}`)
  await bench.topic(name, 10)
}

const end = ({ bench, name }: Scene) => bench.end(name)
const partitions = async ({ bench, name }: Scene) =>
  (await bench.ask(`GET topics/${name}`)).data.partitions?.length ?? 0

const settingsOf =
  (type: string, ...names: string[]) =>
  async ({ bench, name }: Scene): Promise<string[]> => {
    const { settings } = await bench.do(`GET ${type}/${name}`)
    return names.map(wanted => settings.find((each: { name: string }) => each.name === wanted).value)
  }

const setting = (type: string, key: string, value: string) => (scene: Scene) =>
  scene.bench.do(`PATCH ${type}/${scene.name}`, { settings: { [key]: value } })

const DELIVERIES = 'share.delivery.count.limit'
const PAUSED = 'moldau.share.paused'

const deadLetters = (verb: string, done: unknown): Row => ({
  dialog: 'groups/redrive.tsx RedriveDialog',
  prepare: withQueue,
  open: ({ page }) => opened(page, `${verb} dead letters`),
  verb: `${verb} 3 records`,
  preview: 'Preview',
  state: async ({ bench, name }) => [await bench.pending(name), await bench.end(name)],
  done,
  interfere: ({ bench, name }) => bench.do(`POST groups/${name}/redrive`, { max: 1 }),
  outcome: { refusal: /list of dead letters has changed/ }
})

export const ON_ONE_BROKER: Readonly<Record<string, Row>> = {
  'create a topic': {
    dialog: 'topics/create-topic.tsx CreateTopic',
    prepare: async () => 'topics',
    open: ({ page, name }) => opened(page, 'Create a topic', { Name: name, Partitions: '2' }),
    verb: 'Create',
    state: partitions,
    done: 2,
    interfere: ({ bench, name }) => bench.topic(name),
    outcome: { refusal: /exists/ }
  },
  'add partitions': {
    dialog: 'topics/topic-partitions.tsx Add',
    prepare: withTopic('/partitions'),
    open: ({ page }) => opened(page, 'Add partitions', { 'New number': '3' }),
    verb: 'Add',
    state: partitions,
    done: 3,
    interfere: ({ bench, name }) => bench.do(`PATCH topics/${name}`, { partitions: 4 }),
    outcome: { refusal: /4/ }
  },
  'change a setting': {
    dialog: 'components/settings.tsx Change',
    prepare: withTopic('/settings'),
    open: ({ page }) => opened(page, 'Change compression.type', { 'compression.type': 'gzip' }),
    verb: 'Save',
    state: settingsOf('topics', 'compression.type', 'max.message.bytes'),
    done: ['gzip', '1048588'],
    interfere: setting('topics', 'max.message.bytes', '5000'),
    outcome: { state: ['gzip', '5000'] }
  },
  'shorten the retention': {
    dialog: 'components/settings.tsx Change',
    prepare: withTopic('/settings'),
    open: ({ page }) => opened(page, 'Change retention.ms', { 'retention.ms': '1h' }).then(() => press(page, 'Save')),
    verb: 'Save, and delete the records',
    preview: 'Save',
    state: settingsOf('topics', 'retention.ms'),
    done: ['3600000'],
    interfere: ({ bench, name }) => bench.write(name, 50),
    outcome: { refusal: /60 records/ }
  },
  'delete a topic': {
    dialog: 'topics/topic.tsx Delete',
    prepare: withTopic(),
    open: ({ page, name }) => opened(page, 'Delete', { 'Type the name': name }),
    verb: 'Delete 1 topic',
    state: partitions,
    done: 0,
    interfere: createdAgain,
    outcome: { refusal: /created again/ }
  },
  'undelete a topic': {
    dialog: 'topics/deleted-topics.tsx Undelete',
    prepare: async ({ bench, name }) => {
      await bench.topic(name, 10)
      await bench.do(`DELETE topics/${name}`)
      return 'topics'
    },
    open: ({ page, name }) => opened(page, `Undelete ${name}`),
    verb: 'Undelete',
    state: partitions,
    done: 1,
    interfere: ({ bench, name }) => bench.do(`POST deleted-topics/${name}/undelete`, { as: `${name}-back` }),
    outcome: { refusal: /deleted/ }
  },
  'write a record': {
    dialog: 'records/produce.tsx Produce',
    prepare: withTopic(),
    open: ({ page }) => opened(page, 'Write a record', { Value: 'one' }),
    verb: 'Write',
    state: end,
    done: 11,
    interfere: ({ bench, name }) => bench.write(name, 1),
    outcome: { state: 12 }
  },
  'write a copy': {
    dialog: 'records/copy.tsx CopyDialog',
    prepare: withTopic(),
    open: ({ page }) => press(page, /0@9/).then(() => opened(page, 'Write a copy')),
    verb: 'Write',
    state: end,
    done: 11,
    interfere: createdAgain,
    outcome: { refusal: /another record/ }
  },
  replay: {
    dialog: 'records/replay.tsx ReplayDialog',
    prepare: withTopic(),
    open: ({ page, name }) =>
      opened(page, 'Replay', { From: '', 'Into topic': name }).then(() => press(page, 'Preview')),
    verb: 'Copy the records',
    preview: 'Preview',
    state: end,
    done: 20,
    interfere: async ({ bench, name }) => {
      const { id } = await bench.do('POST replays', { topic: name, into: name, from: 'start' })
      await until(async () => (await bench.do(`GET replays/${id}`)).state === 'done')
    },
    outcome: { refusal: /another replay/ }
  },
  'reset offsets': {
    dialog: 'groups/seek.tsx SeekDialog',
    prepare: withGroup,
    open: async ({ page }) => {
      await opened(page, 'Reset offsets')
      await field(page, 'Continue at').selectOption('by')
      await field(page, 'Distance').fill('-3')
      await press(page, 'Preview')
    },
    verb: 'Reset the offsets',
    preview: 'Preview',
    state: ({ bench, name }) => bench.committed(name),
    done: [5],
    interfere: ({ bench, name }) => bench.commit(name, 1),
    outcome: { refusal: /another offset/ }
  },
  'delete a group': {
    dialog: 'groups/group.tsx Delete',
    prepare: withGroup,
    open: ({ page }) => opened(page, 'Delete'),
    verb: 'Delete the group',
    state: ({ bench, name }) => bench.committed(name),
    done: [],
    interfere: async ({ bench, name }) => (await GroupMember.open(bench.remote, name, [name])).join(),
    outcome: { refusal: /1 member/ }
  },
  redrive: deadLetters('Redrive', [0, 103]),
  dismiss: deadLetters('Dismiss', [0, 100]),
  retries: {
    dialog: 'groups/queue-dialogs.tsx RetriesDialog',
    prepare: withQueue,
    open: ({ page }) => opened(page, 'Retries', { Backoff: '7s' }),
    verb: 'Save',
    state: settingsOf('groups', 'moldau.share.retry.backoff.ms', DELIVERIES),
    done: ['7000', '5'],
    interfere: setting('groups', DELIVERIES, '3'),
    outcome: { state: ['7000', '3'] }
  },
  pause: {
    dialog: 'groups/queue-dialogs.tsx PauseDialog',
    prepare: withQueue,
    open: ({ page }) => opened(page, 'Pause'),
    verb: 'Pause delivery',
    state: settingsOf('groups', PAUSED),
    done: ['true'],
    interfere: setting('groups', PAUSED, 'true'),
    outcome: { state: ['true'] }
  },
  'register a schema': {
    dialog: 'schemas/register.tsx RegisterDialog',
    prepare: withSubject,
    open: ({ page }) => opened(page, 'Register a new version', { Schema: '"long"' }),
    verb: 'Register',
    state: async ({ bench, name }) => (await bench.do(`GET subjects/${name}/versions/latest`)).version,
    done: 2,
    interfere: ({ bench, name }) => bench.do(`POST subjects/${name}/versions`, { schema: '"double"' }),
    outcome: { refusal: /Not compatible with version 2/ }
  },
  'change the compatibility': {
    dialog: 'schemas/subject.tsx ChangeLevel',
    prepare: withSubject,
    open: async ({ page }) => {
      await opened(page, 'Change compatibility')
      await field(page, 'Level').selectOption('FULL')
    },
    verb: 'Save',
    state: async ({ bench, name }) => (await bench.do(`GET subjects/${name}`)).compatibility.level,
    done: 'FULL',
    interfere: ({ bench, name }) => bench.do(`PATCH subjects/${name}`, { compatibility: 'NONE' }),
    outcome: { state: 'FULL' }
  }
}

const addUser = ({ bench, name }: Scene) => bench.do('POST users', { name, password: 'first-password' })
const deleteUser = ({ bench, name }: Scene) => bench.do(`DELETE users/${name}`)
const withUser = (scene: Scene) => addUser(scene).then(() => 'security/users')
const isUser = async ({ bench, name }: Scene) =>
  (await bench.do('GET users')).users.some((each: { name: string }) => each.name === name)
const grant = (operation: 'READ' | 'WRITE') => (scene: Scene) =>
  scene.bench.do('POST acls', { acls: [allow(scene.name, operation, 'TOPIC', 'orders')] })
const granted = async ({ bench, name }: Scene) =>
  (await bench.do(`GET acls?search=${name}`)).acls.map((each: { operation: string }) => each.operation).sort()
const limit = (key: string) => (scene: Scene) =>
  scene.bench.do('PATCH quotas', { entity: { user: scene.name }, limits: { [key]: '1000' } })

export const WITH_SECURITY: Readonly<Record<string, Row>> = {
  'add a user': {
    dialog: 'security/users.tsx Password',
    prepare: async () => 'security/users',
    open: ({ page, name }) => opened(page, 'Add a user', { Name: name }),
    verb: 'Add',
    state: isUser,
    done: true,
    interfere: addUser,
    outcome: { refusal: /exists/ }
  },
  'replace a password': {
    dialog: 'security/users.tsx Password',
    prepare: withUser,
    open: ({ page, name }) => opened(page, `New password for ${name}`, { Password: 'second-password' }),
    verb: 'Replace the password',
    state: async ({ bench, name }) =>
      (await send(bench.address, { auth: `${name}:second-password` }, 'GET /api/topics')).status === 200,
    done: true,
    interfere: deleteUser,
    outcome: { refusal: /no user/ }
  },
  'delete a user': {
    dialog: 'security/users.tsx Delete',
    prepare: withUser,
    open: ({ page, name }) => opened(page, `Delete ${name}`, { 'Type the name': name }),
    verb: 'Delete the user',
    state: isUser,
    done: false,
    interfere: deleteUser,
    outcome: { refusal: /no user/ }
  },
  'add an ACL': {
    dialog: 'security/acls.tsx Add',
    prepare: async () => 'security/acls',
    open: ({ page, name }) =>
      opened(page, 'Allow…', { User: name, Name: 'orders' }).then(() => field(page, 'Write').check()),
    verb: 'Allow',
    state: granted,
    done: ['WRITE'],
    interfere: grant('READ'),
    outcome: { state: ['READ', 'WRITE'] }
  },
  'remove an ACL': {
    dialog: 'security/acls.tsx Remove',
    prepare: scene => grant('WRITE')(scene).then(() => `security/acls?search=${scene.name}`),
    open: ({ page }) => opened(page, 'Remove'),
    verb: 'Remove the ACL',
    state: granted,
    done: [],
    interfere: grant('READ'),
    outcome: { state: ['READ'] }
  },
  'change a quota': {
    dialog: 'security/quotas.tsx Change',
    prepare: async () => 'security/quotas',
    open: async ({ page, name }) => {
      await opened(page, 'Add a quota', { 'Bytes written': '5MB' })
      await page.getByRole('textbox', { name: /^User/ }).fill(name)
    },
    verb: 'Save',
    state: async ({ bench, name }) => {
      const { quotas } = await bench.do('GET quotas')
      return Object.keys(quotas.find((each: { text: string }) => each.text.includes(name))?.limits ?? {}).sort()
    },
    done: ['producer_byte_rate'],
    interfere: limit('consumer_byte_rate'),
    outcome: { state: ['consumer_byte_rate', 'producer_byte_rate'] }
  }
}

const cordon = ({ bench }: Scene, value: string | null) =>
  bench.do('PATCH brokers/3', { settings: { 'cordoned.log.dirs': value } })
const isCordoned = async ({ bench }: Scene) => (await bench.do('GET brokers/3')).disks[0].state === 'cordoned'

async function placeOnThird({ bench }: Scene, name: string): Promise<void> {
  const assignments = [{ partitionIndex: 0, brokerIds: [3] }]
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments }]
  await bench.remote.any(createTopics, { topics, timeoutMs: 30_000 })
  await until(async () => (await bench.ask(`GET topics/${name}`)).status === 200)
}

async function running({ bench: { remote } }: Scene, runId: string): Promise<void> {
  await beginRun(remote, runId, 1000)
  await until(async () => (await runStateOf(remote)).runId === runId)
}

export const ON_THREE_BROKERS: Readonly<Record<string, Row>> = {
  uncordon: {
    dialog: 'cluster/broker.tsx Uncordon',
    prepare: async scene => {
      await cordon(scene, '*')
      await until(() => isCordoned(scene))
      return 'cluster/brokers/3'
    },
    open: ({ page }) => opened(page, 'Uncordon'),
    verb: 'Uncordon the broker',
    state: isCordoned,
    done: false,
    interfere: scene => cordon(scene, null),
    outcome: { state: false }
  },
  'drain or balance': {
    dialog: 'cluster/move-dialog.tsx MoveDialog',
    prepare: async scene => {
      await until(async () => !(await scene.bench.do('GET moves')).isRunning)
      await cordon(scene, null)
      await until(async () => !(await isCordoned(scene)))
      await placeOnThird(scene, scene.name)
      return 'cluster/brokers/3'
    },
    open: ({ page }) => opened(page, 'Drain'),
    verb: /^Begin \d+ move/,
    preview: 'Preview',
    state: async ({ bench, name }) => (await bench.do(`GET topics/${name}`)).partitions[0].replicas.includes(3),
    done: false,
    interfere: scene => placeOnThird(scene, 'late'),
    outcome: { refusal: /late:0/ }
  },
  'stop the moves': {
    dialog: 'cluster/moves.tsx MovesTab',
    prepare: scene => running(scene, scene.name).then(() => 'cluster/moves'),
    open: ({ page }) => opened(page, 'Stop'),
    verb: 'Stop the moves',
    state: async ({ bench }) => (await bench.do('GET moves')).isRunning,
    done: false,
    interfere: scene => running(scene, 'another'),
    outcome: { refusal: /another run/ }
  }
}
