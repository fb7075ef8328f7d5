import"./chunk-FQIEOI3T.js";
