import"./chunk-5ESWVJF4.js";
