// Says what a difference means to the author of the new schema, which may be the reader's or the writer's.
import type { Comparison, Incompatibility } from '../../base/format.ts'
import { pathText, shortened } from '../paths.ts'
import type { Difference } from './difference.ts'

/** The change and its cure. `%` stands for the difference's subject. */
type Sentences = readonly [change: string, cure: string]

const LENIENT = 'set compatibilityPolicy to LENIENT'
const CLOSE = `${LENIENT}, or begin a subject whose objects have "additionalProperties": false`
const UNCHECKED = "Confluent's registry does not compare this keyword, and the level NONE accepts the change here"
const SEE_NEXT = 'undo the changes that follow'

/** By kind: the sentences if the reader is new, and if the writer is new. */
const WORDING: readonly (readonly [RegExp, Sentences, Sentences])[] = [
  [
    /^(OPTIONAL_PROPERTY|REQUIRED_PROPERTY_WITH_DEFAULT)_ADDED_TO_OPEN/,
    ['was added to an open object, so old records may have any value under this name', CLOSE],
    ['was removed from an open object, so new records may have any value under this name', `keep it, or ${LENIENT}`]
  ],
  [
    /^REQUIRED_PROPERTY_ADDED_TO_OPEN/,
    [
      'was added to an open object, as required and without a default',
      `make it optional or give it a default; also ${CLOSE}`
    ],
    ['was removed, but the old schema requires it and has no default', 'keep it, and keep it required']
  ],
  [
    /^REQUIRED_PROPERTY_ADDED_TO_UNOPEN/,
    ['was added as required and without a default', 'make it optional, or give it a default'],
    ['was removed, but the old schema requires it and has no default', 'keep it, and keep it required']
  ],
  [
    /^REQUIRED_ATTRIBUTE_ADDED/,
    ['became required without a default', 'keep it optional, or give it a default'],
    ['became optional, but the old schema requires it and has no default', 'keep it required']
  ],
  [
    /^PROPERTY_REMOVED_FROM_CLOSED/,
    ['was removed from an object that allows no other properties', 'keep it as an optional property'],
    ['was added, but the old schema allows no other properties', `leave it out, or ${LENIENT}`]
  ],
  [
    /^ITEM_ADDED_TO_OPEN/,
    ['got a schema, but old records may have any value there', 'remove it from the tuple'],
    ['lost its schema, so new records may have any value there', 'keep it in the tuple']
  ],
  [
    /^ITEM_REMOVED_FROM_CLOSED/,
    ['was removed from a tuple that allows no additional items', 'keep it, or allow additional items'],
    ['was added, but the old schema allows no additional items', 'leave it out']
  ],
  [
    /_ADDED_NOT_COVERED/,
    ['was added, and allows less than the old schema allows for %', 'let it allow all of that'],
    ['was removed, and the schema for % allows more than it did', 'keep it']
  ],
  [
    /_REMOVED_NOT_COVERED/,
    ['was removed, and the schema for % allows less than it did', 'keep it'],
    ['was added, and allows more than the old schema allows for %', 'let it allow no more than that']
  ],
  [
    /^ADDITIONAL_\w+_REMOVED/,
    ['was closed to further %', 'allow them as the old schema does'],
    ['was opened to further %', 'forbid them as the old schema does']
  ],
  [
    /^ADDITIONAL_\w+_NARROWED|^SCHEMA_ADDED/,
    ['got a schema for % that could have any value', 'remove that schema'],
    ['lost the schema for its undeclared %', 'keep that schema']
  ],
  [/^ENUM_ARRAY/, ['lost the allowed values %', 'keep them'], ['got the allowed values %', 'leave them out']],
  [
    /^DEPENDENCY_ARRAY/,
    ['got a dependency on %', 'remove the dependency'],
    ['lost its dependency on %', 'keep the dependency']
  ],
  [/^DEPENDENCY_SCHEMA/, ['got a dependent schema', 'remove it'], ['lost its dependent schema', 'keep it']],
  [
    /^PRODUCT_TYPE_EXTENDED/,
    ['got an additional condition in "%"', 'remove it'],
    ['lost a condition in "%"', 'keep it']
  ],
  [
    /^NOT_TYPE_EXTENDED/,
    ['excludes more values with "not"', 'exclude no more than the old schema'],
    ['excludes fewer values with "not"', 'exclude all that the old schema excludes']
  ],
  [
    /^CONDITION_CHANGED/,
    ['has another test in "%"', 'keep the test as it was'],
    ['has another test in "%"', 'keep the test as it was']
  ],
  [
    /^COMBINED_TYPE_CHANGED/,
    ['changed from anyOf to oneOf', 'keep anyOf'],
    ['changed from oneOf to anyOf', 'keep oneOf']
  ],
  [
    /^COMBINED_TYPE_SUBSCHEMAS_CHANGED/,
    ['has a part of its % that allows less than before', SEE_NEXT],
    ['has a part of its % that allows more than before', SEE_NEXT]
  ],
  [
    /^ONE_OF_BRANCHES_OVERLAP/,
    [
      'has a oneOf whose branch % may also fit old values of another branch, and oneOf rejects a value that fits two',
      `use anyOf, or tell the branches apart by a required property with a const, or ${LENIENT}`
    ],
    [
      'allows values that may fit branch % of the old oneOf and another one, and oneOf rejects a value that fits two',
      `keep the branches as they were, or ${LENIENT}`
    ]
  ]
]

export function explained(found: Difference, newIs: Comparison['newIs'], title: string | undefined): Incompatibility {
  const [change, cure] = sentencesOf(found, newIs === 'reader')
  const wayOut = found.isStricter ? `; ${UNCHECKED}` : ''
  return { kind: found.kind, path: pathText(title, found.path, 'the root'), change, cure: cure + wayOut }
}

function sentencesOf({ kind, subject = 'if', inWriter, inReader }: Difference, isReaderNew: boolean): Sentences {
  if (inReader === undefined) {
    const [, ofReader, ofWriter] = WORDING.find(([kinds]) => kinds.test(kind)) as (typeof WORDING)[number]
    const [change, cure] = isReaderNew ? ofReader : ofWriter
    return [change.replace('%', () => shortened(subject)), cure]
  }
  const read = shortened(inReader)
  if (inWriter === undefined)
    return isReaderNew ? [`got ${subject} ${read}`, `remove ${subject}`] : [`lost ${subject} ${read}`, 'keep it']
  const [before, after] = isReaderNew ? [shortened(inWriter), read] : [read, shortened(inWriter)]
  const otherwise = subject === 'pattern' ? ', or remove it' : ', or allow more'
  return [
    `changed ${subject} from ${before} to ${after}`,
    `go back to ${before}${isReaderNew ? otherwise : subject === 'pattern' ? '' : ', or allow less'}`
  ]
}
