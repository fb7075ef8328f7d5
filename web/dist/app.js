import"./chunk-K2ZMXHTH.js";
