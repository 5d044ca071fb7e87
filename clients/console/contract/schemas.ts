// The schemas of /api/subjects.
import { type Static, Type } from 'typebox'
import { COMPATIBILITY_LEVELS } from '../../../protocol/constants.ts'
import { count, nullable } from './contract.ts'

// The page cannot import the registry's list, whose file needs Node's types.
const SCHEMA_TYPES = ['AVRO', 'JSON', 'PROTOBUF'] as const
export type Level = (typeof COMPATIBILITY_LEVELS)[number]

const Compatibility = Type.Object({
  level: Type.String(),
  isSetHere: Type.Boolean({ description: 'False if the level is that of the context or of the registry' })
})

const noRegistry = nullable(Type.String({ description: 'Why there is no schema registry; null if there is one' }))

const isOutside = Type.Optional(Type.Literal(true, { description: 'The registry is outside of the broker' }))

const SubjectRow = Type.Object({
  subject: Type.String(),
  type: Type.Enum(SCHEMA_TYPES),
  version: count('The latest version'),
  id: count('The id of its schema'),
  compatibility: Compatibility,
  topic: nullable(Type.String({ description: 'The topic after which the subject is named, if that exists' }))
})

export const SubjectList = Type.Object({
  noRegistry,
  isOutside,
  total: count('Subjects that match'),
  subjects: Type.Array(SubjectRow)
})

export const Subject = Type.Object({
  subject: Type.String(),
  versions: Type.Array(count(), { description: 'In rising order, without the deleted ones' }),
  compatibility: Compatibility,
  mode: Type.String({ description: 'READWRITE, READONLY or IMPORT' }),
  rightsOf: nullable(
    Type.String({ description: 'The topic whose ACLs apply to the subject; null for a registry outside of the broker' })
  )
})

export const SubjectChange = Type.Object(
  {
    compatibility: Type.Unsafe<Level | null>({
      type: ['string', 'null'],
      enum: [...COMPATIBILITY_LEVELS, null],
      description: 'Null returns to the level of the context or of the registry'
    })
  },
  { additionalProperties: false }
)

const place = { subject: Type.String(), version: count() }

export const SchemaVersion = Type.Object({
  ...place,
  id: count(),
  guid: nullable(Type.String()),
  type: Type.Enum(SCHEMA_TYPES),
  text: Type.String({ description: 'The schema, indented' }),
  references: Type.Array(Type.Object({ name: Type.String(), ...place })),
  referrers: Type.Array(Type.Object(place), { description: 'The versions that refer to this one' }),
  hasMoreReferrers: Type.Boolean(),
  metadata: Type.Optional(Type.Unknown()),
  ruleSet: Type.Optional(Type.Unknown())
})

export const SchemaDiff = Type.Object({
  from: count(),
  to: count(),
  lines: Type.Array(Type.Object({ kind: Type.Enum(['same', 'removed', 'added']), text: Type.String() }))
})

export const SchemaDraft = Type.Object(
  {
    schema: Type.String({ minLength: 1, maxLength: 1_000_000 }),
    type: Type.Optional(Type.Enum(SCHEMA_TYPES, { description: 'By default, it is detected from the text' })),
    references: Type.Optional(
      Type.Array(
        Type.Object({
          name: Type.String({ minLength: 1 }),
          subject: Type.String({ minLength: 1 }),
          version: Type.Optional(Type.Integer({ minimum: 1, description: 'By default, the latest' }))
        }),
        { maxItems: 1000, description: 'Without any, each import is the latest version of the subject with its name' }
      )
    )
  },
  { additionalProperties: false }
)

export const SchemaVerdict = Type.Object({
  level: Type.String(),
  isCompatible: Type.Boolean(),
  registeredAs: nullable(count('The version that has this schema already')),
  comparedWith: Type.Array(Type.String(), { description: 'Newest first; empty for a new subject' }),
  findings: Type.Array(
    Type.Object({
      path: Type.String(),
      change: Type.String(),
      cure: Type.String(),
      against: Type.String(),
      breaks: Type.Enum(['new readers', 'old readers'])
    })
  ),
  messages: Type.Array(Type.String(), { description: 'The reasons of the registry, if there are no findings' }),
  lines: SchemaDiff.properties.lines
})

export const Registered = Type.Object({
  version: count(),
  id: count(),
  isNew: Type.Boolean({ description: 'False if the subject had this schema already' })
})

const foundBy = Type.Enum(['name', 'reference', 'records'], {
  description:
    'name: the subject is named after the topic; reference: a subject that is so named refers to it; records: the newest records have its schemas'
})

export const TopicsOfSubject = Type.Object({
  topics: Type.Array(Type.Object({ topic: Type.String(), foundBy })),
  unread: count('Topics whose records were not looked at, because there are too many')
})

export const SubjectsOfTopic = Type.Object({
  noRegistry,
  isOutside,
  subjects: Type.Array(Type.Object({ ...SubjectRow.properties, foundBy })),
  others: Type.Array(Type.String(), { description: 'The names of the first 1,000 other subjects' })
})

export type Compatibility = Static<typeof Compatibility>
export type SubjectRow = Static<typeof SubjectRow>
export type SubjectList = Static<typeof SubjectList>
export type Subject = Static<typeof Subject>
export type SchemaVersion = Static<typeof SchemaVersion>
export type SchemaDiff = Static<typeof SchemaDiff>
export type TopicsOfSubject = Static<typeof TopicsOfSubject>
export type SubjectsOfTopic = Static<typeof SubjectsOfTopic>
export type SchemaDraft = Static<typeof SchemaDraft>
export type SchemaVerdict = Static<typeof SchemaVerdict>
export type Registered = Static<typeof Registered>
