import"./chunk-ZS44LYV3.js";
