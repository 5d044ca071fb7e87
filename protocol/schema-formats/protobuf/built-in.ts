// The files that a schema can import without a reference. Only their names, numbers and types matter here, because the
// registry never returns them: every client has its own copy.
import * as wkt from '@bufbuild/protobuf/wkt'
import { MESSAGES_MAX, readMessage } from './binary.ts'
import { fromDescriptor, type ReadOptions } from './from-descriptor.ts'
import { type MessageType, messageNamed, Types } from './link.ts'
import type { File } from './model.ts'
import { type OptionsKind, optionsOf } from './options.ts'
import { parseText } from './parse.ts'

const DESCRIPTORS = new Map(
  [
    wkt.file_google_protobuf_any,
    wkt.file_google_protobuf_api,
    wkt.file_google_protobuf_descriptor,
    wkt.file_google_protobuf_duration,
    wkt.file_google_protobuf_empty,
    wkt.file_google_protobuf_field_mask,
    wkt.file_google_protobuf_source_context,
    wkt.file_google_protobuf_struct,
    wkt.file_google_protobuf_timestamp,
    wkt.file_google_protobuf_type,
    wkt.file_google_protobuf_wrappers
  ].map(file => [`${file.name}.proto`, file])
)

/** Numbers the fields from 1. */
const fields = (list: string): string =>
  list
    .split(', ')
    .map((each, index) => `${each} = ${index + 1};`)
    .join(' ')
const message = (name: string, list: string): string => `message ${name} { ${fields(list)} }`
const enumeration = (name: string, zero: string, names: string): string =>
  `enum ${name} { ${zero}_UNSPECIFIED = 0; ${fields(names.replaceAll(' ', ', '))} }`
const uses = (name: string): string => `import "google/protobuf/${name}.proto";`
const TIME = 'int32 hours, int32 minutes, int32 seconds, int32 nanos'
const DATE = 'int32 year, int32 month, int32 day'

/** The package is the folder. */
const TEXTS: Readonly<Record<string, string>> = {
  'google/type/calendar_period': enumeration(
    'CalendarPeriod',
    'CALENDAR_PERIOD',
    'DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR'
  ),
  'google/type/color':
    uses('wrappers') + message('Color', 'float red, float green, float blue, google.protobuf.FloatValue alpha'),
  'google/type/date': message('Date', DATE),
  'google/type/datetime': `${uses('duration')}
    message DateTime {
      ${fields(`${DATE}, ${TIME}`)}
      oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
    }
    ${message('TimeZone', 'string id, string version')}`,
  'google/type/dayofweek': enumeration(
    'DayOfWeek',
    'DAY_OF_WEEK',
    'MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY'
  ),
  'google/type/decimal': message('Decimal', 'string value'),
  'google/type/expr': message('Expr', 'string expression, string title, string description, string location'),
  'google/type/fraction': message('Fraction', 'int64 numerator, int64 denominator'),
  'google/type/interval':
    uses('timestamp') + message('Interval', 'google.protobuf.Timestamp start_time, google.protobuf.Timestamp end_time'),
  'google/type/latlng': message('LatLng', 'double latitude, double longitude'),
  'google/type/money': message('Money', 'string currency_code, int64 units, int32 nanos'),
  'google/type/month': enumeration(
    'Month',
    'MONTH',
    'JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER'
  ),
  'google/type/phone_number': `message PhoneNumber {
      ${message('ShortCode', 'string region_code, string number')}
      oneof kind { ${fields('string e164_number, ShortCode short_code')} }
      string extension = 3;
    }`,
  'google/type/postal_address': message(
    'PostalAddress',
    'int32 revision, string region_code, string language_code, string postal_code, string sorting_code, ' +
      'string administrative_area, string locality, string sublocality, repeated string address_lines, ' +
      'repeated string recipients, string organization'
  ),
  'google/type/quaternion': message('Quaternion', 'double x, double y, double z, double w'),
  'google/type/timeofday': message('TimeOfDay', TIME),
  'confluent/meta': [
    uses('descriptor'),
    message('Meta', 'string doc, map<string,string> params, repeated string tags, repeated Rule rules'),
    message('Rule', 'string name, string doc, string expr, string sql'),
    ...Object.entries({ File: 'file', Message: 'message', Field: 'field', Enum: 'enum', EnumValue: 'enum_value' }).map(
      ([kind, name]) => `extend google.protobuf.${kind}Options { Meta ${name}_meta = 1088; }`
    )
  ].join(''),
  'confluent/type/decimal': message('Decimal', 'bytes value, uint32 precision, int32 scale'),
  'confluent/type/variant': message('Variant', 'bytes metadata, bytes value')
}

export const BUILT_IN: ReadonlySet<string> = new Set([
  ...DESCRIPTORS.keys(),
  ...Object.keys(TEXTS).map(each => `${each}.proto`)
])

const files = new Map<string, File>()

export function builtInFile(path: string): File | undefined {
  if (BUILT_IN.has(path) && !files.has(path)) files.set(path, load(path))
  return files.get(path)
}

function load(path: string): File {
  const descriptor = DESCRIPTORS.get(path)
  if (descriptor !== undefined) {
    // The library keeps the imports outside of its descriptors.
    const imports = descriptor.dependencies.map(each => ({ path: `${each.name}.proto`, kind: '' as const }))
    return { ...fromDescriptor(descriptor.proto, optionsReader(descriptorTypes)), imports }
  }
  const name = path.slice(0, path.lastIndexOf('/')).replaceAll('/', '.')
  return parseText(`syntax = "proto3"; package ${name}; ${TEXTS[path.replace('.proto', '')]}`)
}

/** The types of descriptor.proto. */
export const descriptorTypes = new Types()
descriptorTypes.add(fromDescriptor(wkt.file_google_protobuf_descriptor.proto, () => []))

export const descriptorType = (name: string): MessageType =>
  messageNamed(descriptorTypes.root, `google.protobuf.${name}`) as MessageType
export const optionsType = (kind: OptionsKind): MessageType => descriptorType(`${kind}Options`)

/** Reads the standard options, and the custom ones that `types` defines. */
export function optionsReader(types: Types): ReadOptions {
  const budget = { max: MESSAGES_MAX, used: 0 }
  return (kind, bytes) => {
    const type = optionsType(kind)
    return optionsOf(type, readMessage(type, bytes, { types, path: [`${kind}Options`], budget }))
  }
}
