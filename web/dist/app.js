import"./chunk-77AONZPB.js";
