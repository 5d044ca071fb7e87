// Schema files in Avro, Protobuf and JSON Schema. In each format, one schema references another.
const avro = (name: string, fields: object[]): string =>
  JSON.stringify({ type: 'record', name, namespace: 'shop', fields })
const json = (schema: object): string =>
  JSON.stringify({ $schema: 'http://json-schema.org/draft-07/schema#', ...schema })

const ORDER_FIELDS = [
  { name: 'item', type: 'string' },
  { name: 'quantity', type: 'int' },
  { name: 'customer', type: 'shop.Customer' }
]

export const SCHEMA_FILES = {
  'customer.avsc': avro('Customer', [{ name: 'name', type: 'string' }]),
  'order-1.avsc': avro('Order', ORDER_FIELDS),
  'order-2.avsc': avro('Order', [...ORDER_FIELDS, { name: 'note', type: ['null', 'string'], default: null }]),
  'order-bad.avsc': avro('Order', [...ORDER_FIELDS, { name: 'price', type: 'long' }]),
  'place.proto': `syntax = "proto3";
package shop;
message Place { string town = 1; }
`,
  'parcel.proto': `syntax = "proto3";
package shop;
import "place.proto";
message Label { string text = 1; }
message Parcel { int32 grams = 1; Place to = 2; }
`,
  'stars.json': json({ type: 'integer', minimum: 1, maximum: 5 }),
  'review.json': json({
    type: 'object',
    properties: { stars: { $ref: 'stars.json' } },
    required: ['stars'],
    additionalProperties: false
  })
}

/** The flags of `topic create` that make the broker validate values against their schemas. */
export const VALIDATED = '--set confluent.value.schema.validation=true --set moldau.schema.payload.validation=true'
