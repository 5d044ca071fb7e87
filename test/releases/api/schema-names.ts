// Lists the properties of a JSON Schema and their choices, in the notation of the name lists.

export interface Schema {
  readonly $ref?: string
  readonly properties?: Readonly<Record<string, Schema>>
  readonly items?: Schema
  readonly enum?: readonly unknown[]
}

function resolved(schema: Schema, document: object): Schema {
  if (schema.$ref === undefined) return schema
  const keys = schema.$ref.split('/').slice(1)
  return keys.reduce<Schema>((parent, key) => Reflect.get(parent, key), document)
}

/** `document` is what the references of the schema point into. */
export function valueNames(schema: Schema, document: object, path = ''): string[] {
  const { properties = {}, items, enum: choices = [] } = resolved(schema, document)
  const names = choices.map(choice => `${path}=${choice}`)
  for (const [key, each] of Object.entries(properties)) {
    names.push(`${path}.${key}`, ...valueNames(each, document, `${path}.${key}`))
  }
  if (items) names.push(...valueNames(items, document, `${path}[]`))
  return names
}
