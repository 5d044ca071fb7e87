// The file of `moldau apply`: the nodes, topics, users and ACLs that a cluster should have.
import { type Static, type TProperties, type TSchema, Type } from 'typebox'
import { Value } from 'typebox/value'
import { MoldauError } from '../../../protocol/failure.ts'
import { parseJson, printJson } from '../../../protocol/schema-formats/base/json-tree.ts'
import { collisionKey, topicNameRefusal } from '../../../protocol/topic-names.ts'

const closed = <T extends TProperties>(fields: T) => Type.Object(fields, { additionalProperties: false })
const listOf = <T extends TSchema>(item: T) => Type.Optional(Type.Array(item))
const NAME = Type.String({ minLength: 1 })
const COUNT = Type.Optional(Type.Integer({ minimum: 1 }))
const FLAG = Type.Optional(Type.Boolean())
const NODE_IDS = Type.Optional(Type.Array(Type.Integer({ minimum: 0 }), { minItems: 1 }))
const SETTING = Type.Union([Type.String(), Type.Number(), Type.Boolean(), Type.Null()])

const TOPIC = closed({
  name: NAME,
  partitions: COUNT,
  replicas: COUNT,
  settings: Type.Optional(Type.Record(Type.String(), SETTING))
})

const RULE = closed({
  user: NAME,
  deny: FLAG,
  producer: FLAG,
  consumer: FLAG,
  operations: listOf(NAME),
  topics: listOf(NAME),
  groups: listOf(NAME),
  transactionalIds: listOf(NAME),
  cluster: FLAG,
  prefix: FLAG,
  hosts: Type.Optional(Type.Array(NAME, { minItems: 1 }))
})

const WANTED = closed({
  brokers: NODE_IDS,
  voters: NODE_IDS,
  topics: listOf(TOPIC),
  users: listOf(closed({ name: NAME, passwordFile: NAME })),
  acls: listOf(RULE)
})

export type Wanted = Static<typeof WANTED>
export type WantedTopic = Static<typeof TOPIC>
export type AclRule = Static<typeof RULE>

/** Throws ERR_CONFIG. */
export function parseWanted(text: string, path: string): Wanted {
  const fail = (why: string): never => {
    throw new MoldauError('ERR_CONFIG', `${path}: ${why}`)
  }
  let wanted: unknown
  try {
    wanted = JSON.parse(printJson(parseJson(text, { allowsComments: true })))
  } catch (error) {
    fail(`it is not JSON: ${syntaxProblem(error as Error)}; // comments are allowed, but # and trailing commas are not`)
  }
  if (!Value.Check(WANTED, wanted)) {
    const { instancePath, message, params } = Value.Errors(WANTED, wanted).at(-1)!
    const names = 'additionalProperties' in params ? `: ${params.additionalProperties}` : ''
    return fail(`${instancePath || 'the file'} ${message}${names}`)
  }
  for (const list of [wanted.topics ?? [], wanted.users ?? []]) {
    const names = list.map(each => each.name)
    const repeated = names.find((name, index) => names.indexOf(name) < index)
    if (repeated !== undefined) fail(`${repeated} is listed twice`)
  }
  // A dry run creates no topic, so the cluster would not notice that two new names collide.
  const taken = new Map<string, string>()
  for (const [index, { name }] of (wanted.topics ?? []).entries()) {
    const other = taken.get(collisionKey(name))
    const refusal = other === undefined ? topicNameRefusal(name) : `${name} collides with ${other}`
    if (refusal !== null) fail(`/topics/${index}: ${refusal}`)
    taken.set(collisionKey(name), name)
  }
  return wanted
}

/** Omits the character that the parser quotes, because a password file may have been named by mistake. */
function syntaxProblem({ message }: Error): string {
  return message.replace(/, but found .*/s, '')
}
