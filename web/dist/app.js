import"./chunk-B5PMMS4K.js";
