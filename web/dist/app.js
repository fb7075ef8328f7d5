import"./chunk-DQ7DKYHU.js";
