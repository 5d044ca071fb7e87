// The words for each way in which two Avro schemas can be incompatible. The author can only change the new schema, so
// the same fault has another cure when the new schema is the writer's.
import type { Comparison, Incompatibility } from '../base/format.ts'
import { describeType, type Named, shortened, type Type } from './model.ts'

export interface Reasons {
  otherType(path: string, reader: Type, writer: Type): Incompatibility
  /** The writer can write `branch`, and the reader has nothing for it. */
  noBranch(kind: string, path: string, reader: Type, branch: Type): Incompatibility
  otherName(path: string, reader: Named, writer: Named): Incompatibility
  otherSize(path: string, reader: number, writer: number): Incompatibility
  noDefault(path: string): Incompatibility
  severalFields(path: string, names: string): Incompatibility
  noSymbols(path: string, symbols: string): Incompatibility
}

export const reasonsFor = (newIs: Comparison['newIs']): Reasons => (newIs === 'reader' ? NEW_READER : NEW_WRITER)

const reason = (kind: string, path: string, change: string, cure: string): Incompatibility => ({
  kind,
  path,
  change,
  cure
})

const NEW_FIELD = 'add a field with another name and a default'

const resized = (path: string, before: number, after: number): Incompatibility =>
  reason(
    'FIXED_SIZE_MISMATCH',
    path,
    `changed its size from ${before} to ${after} bytes`,
    `keep the size ${before}, or ${NEW_FIELD}`
  )

const retyped = (before: Type, after: Type): string =>
  `changed its type from ${describeType(before)} to ${describeType(after)}`

const renamed = (before: Named, after: Named): string =>
  `changed the name of its ${before.kind} from ${shortened(before.name.full)} to ${shortened(after.name.full)}`

const NEW_READER: Reasons = {
  otherType: (path, reader, writer) =>
    reason(
      'TYPE_MISMATCH',
      path,
      retyped(writer, reader),
      `keep ${describeType(writer)}, alone or in a union, or ${NEW_FIELD}`
    ),
  noBranch: (kind, path, reader, branch) =>
    reason(
      kind,
      path,
      `is now ${describeType(reader)}, which cannot hold the ${describeType(branch)} that it could be before`,
      `keep ${describeType(branch)} as a branch of a union`
    ),
  otherName: (path, reader, writer) =>
    reason(
      'NAME_MISMATCH',
      path,
      renamed(writer, reader),
      `keep the name, or add "aliases": ["${shortened(writer.name.full)}"]`
    ),
  otherSize: (path, reader, writer) => resized(path, writer, reader),
  noDefault: path =>
    reason(
      'READER_FIELD_MISSING_DEFAULT_VALUE',
      path,
      'was added without a default',
      'give it a "default", or if it was renamed, list its old name in "aliases"'
    ),
  severalFields: (path, names) =>
    reason(
      'SEVERAL_FIELDS_MATCH',
      path,
      `matches more than one old field by its name and aliases (${names})`,
      'remove aliases until one field matches'
    ),
  noSymbols: (path, symbols) =>
    reason('MISSING_ENUM_SYMBOLS', path, `lost the symbols ${symbols}`, 'keep them, or give the enum a "default"')
}

const NEW_WRITER: Reasons = {
  otherType: (path, reader, writer) =>
    reason('TYPE_MISMATCH', path, retyped(reader, writer), `keep ${describeType(reader)}, and ${NEW_FIELD}`),
  noBranch: (kind, path, reader, branch) =>
    reason(
      kind,
      path,
      `can now be ${describeType(branch)}, which the old type ${describeType(reader)} cannot hold`,
      `leave ${describeType(branch)} out, and ${NEW_FIELD}`
    ),
  otherName: (path, reader, writer) =>
    reason('NAME_MISMATCH', path, renamed(reader, writer), `keep the name ${shortened(reader.name.short)}`),
  otherSize: resized,
  noDefault: path =>
    reason(
      'READER_FIELD_MISSING_DEFAULT_VALUE',
      path,
      'was removed, and has no default in the old schema',
      'keep it, or first register a version that gives it a "default"'
    ),
  severalFields: (path, names) =>
    reason(
      'SEVERAL_FIELDS_MATCH',
      path,
      `of the old schema matches more than one new field by its name and aliases (${names})`,
      'keep only one of these fields'
    ),
  noSymbols: (path, symbols) =>
    reason(
      'MISSING_ENUM_SYMBOLS',
      path,
      `gained the symbols ${symbols}, and the old enum has no default`,
      'leave them out, or first register a version that gives the enum a "default"'
    )
}
