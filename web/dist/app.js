import"./chunk-JJXAN63U.js";
