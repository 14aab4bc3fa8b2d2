import { expect, test } from "bun:test";
import { NO_OWNERSHIP, parseOwnership } from "../../../../src/backends/task-log/kafka/group/sticky-assigner.ts";

test("ownership data of another member is ignored if it is malformed", () => {
  expect(parseOwnership(Buffer.from('{"generation":3,"partitions":{"t":[0,2]}}'))).toEqual({
    generation: 3,
    partitions: { t: [0, 2] },
  });
  for (const bytes of ["", "{", "null", "7", '"x"', "{}", '{"generation":"3","partitions":{}}', '{"generation":3}']) {
    expect(parseOwnership(Buffer.from(bytes))).toEqual(NO_OWNERSHIP);
  }
  expect(parseOwnership(null)).toEqual(NO_OWNERSHIP);
  expect(parseOwnership(Buffer.from('{"generation":3,"partitions":{"t":[0,-1,"1",2.5,null],"u":7}}'))).toEqual({
    generation: 3,
    partitions: { t: [0] },
  });
});
