// Files that protoc accepts, with every part of the language, and what the tests of Protobuf share.
import type { Schema } from '../../../../protocol/schema-formats/base/format.ts'
import { protobuf } from '../../../../protocol/schema-formats/protobuf/protobuf.ts'

/** `imports` has the text of each path, each after those that it imports. */
export function parse(text: string, imports: Record<string, string> = {}, isNew = true): Schema {
  return protobuf.parse({ text, imports: Object.entries(imports).map(([name, text]) => ({ name, text })) }, isNew)
}

export const proto3 = (body: string): string => `syntax = "proto3"; ${body}`
export const proto2 = (body: string): string => `syntax = "proto2"; ${body}`

/** The message of the error, or a note that there is none. */
export function refusal(action: () => unknown): string {
  try {
    action()
    return 'accepted'
  } catch (cause) {
    if ((cause as Error).name !== 'SchemaError') throw cause
    return (cause as Error).message
  }
}

/** What the samples import. */
export const IMPORTS = {
  'shop/money.proto': proto3('package shop.base; message Money { string currency = 1; sint64 cents = 2; }'),
  'shop/rules.proto': proto2(`package rules; import "google/protobuf/descriptor.proto";
    message Rule {
      optional int64 min = 1; optional float ratio = 2; repeated string tags = 3; optional Rule inner = 4;
      optional Level level = 5; optional bytes salt = 6; map<string, int32> limits = 7; extensions 100 to 199;
    }
    enum Level { LOW = 1; HIGH = 2; }
    extend Rule { optional bool strict = 100; }
    extend google.protobuf.FieldOptions { optional Rule rule = 50001; repeated string labels = 50002; }
    extend google.protobuf.MessageOptions { optional Level level = 50001; }
    extend google.protobuf.OneofOptions { optional bool needed = 50001; }
    extend google.protobuf.EnumValueOptions { optional double weight = 50001; }
    extend google.protobuf.ExtensionRangeOptions { optional string owner = 50001; }
    extend google.protobuf.MethodOptions { optional uint64 timeout = 50001; }`)
}

export const SAMPLES = {
  orders: `// An order.
syntax = 'proto3';
package shop.orders;
import public "shop/money.proto";
import "google/protobuf/timestamp.proto";
option java_multiple_files = true;
option java_package = "com.example" '.shop';

enum State { option allow_alias = true; NEW = 0; PAID = 0x2; SETTLED = 2 [deprecated = true]; LOST = -1;
  reserved 5, 10 to max; reserved "OLD"; }
message Order {
  message Line { string sku = 1; uint32 count = 2; oneof price { base.Money each = 4; base.Money total = 3; } }
  /* The key. */ int64 order_id = 1 [json_name = "id", jstype = JS_STRING];
  oneof payment { string card = 7; .shop.base.Money cash = 6; }
  repeated Line lines = 3;
  map<string, Line> lines_by_sku = 2;
  optional State state = 010;
  repeated sint32 steps = 9 [packed = false];
  google.protobuf.Timestamp placed_at = 10;
  optional string _state2 = 11;
  reserved 4, 20 to 30, 1000 to max;
  reserved "note", "coupon";;
  enum Kind { PLAIN = 0; }
}
message Empty {}
service Orders {
  option deprecated = true;
  rpc Place (Order) returns (Empty);
  rpc Watch (stream Empty) returns (stream Order.Line) { option idempotency_level = NO_SIDE_EFFECTS; }
}`,
  legacy: String.raw`syntax = "proto2";
message Legacy {
  required int32 id = 1 [default = -0x10];
  optional string text = 2 [default = "a\tb \"é\" \u20ac \x41\101"];
  optional bytes raw = 3 [default = "\000\377\a'"];
  optional float ratio = 4 [default = 0.1];
  optional double far = 5 [default = -inf];
  optional double tiny = 6 [default = 1.5e-7];
  optional uint64 big = 7 [default = 18446744073709551615];
  optional Colour colour = 8 [default = GREEN];
  repeated group Part = 9 [deprecated = true] { required string name = 1; optional group Inner = 2 {} }
  oneof choice { group Chosen = 10 { optional bool yes = 1 [default = true]; } int32 plain = 11; }
  repeated fixed32 packed = 12 [packed = true];
  extensions 100 to 199, 500, 1000 to max;
  extend Legacy { optional Legacy next = 101; }
  enum Colour { RED = 1; GREEN = 2; }
}
extend Legacy { repeated string notes = 100; optional group Extra = 102 { optional int32 n = 1; } }`,
  options: String.raw`syntax = "proto2";
package app;
import "shop/rules.proto";
import "google/protobuf/descriptor.proto";
option (version) = 3;
option optimize_for = CODE_SIZE;
extend google.protobuf.FileOptions { optional sfixed32 version = 50001; }
message Account {
  option (rules.level) = HIGH;
  optional string a = 1 [(rules.rule).min = -5, (rules.rule).inner.ratio = 0.3, deprecated = true];
  optional string b = 2 [(.rules.rule) = { tags: ["x", "y"] tags: "z"; inner < level: LOW >, [rules.strict]: true
    salt: "\xff" limits { key: "k" value: 1 } }];
  optional string c = 3 [(rules.labels) = "one", (rules.labels) = "two", (rules.rule).(rules.strict) = false];
  oneof which { option (rules.needed) = true; int32 d = 4; }
  extensions 10, 20 to 30 [(rules.owner) = "team"];
}
enum Size { SMALL = 1 [(rules.weight) = 1e100]; }
service Accounts { rpc Get (Account) returns (Account) { option (rules.timeout) = 9007199254740993; } }`
}
