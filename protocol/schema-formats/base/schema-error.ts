// The failure of all schema formats. It needs nothing of Node.js, so the console's page can use json-tree.ts.

/** A schema, a value or a payload that cannot be used. The message is one line, and says where the fault is. */
export class SchemaError extends Error {
  override readonly name = 'SchemaError'
}
