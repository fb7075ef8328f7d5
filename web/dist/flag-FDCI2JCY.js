import{Hb as o}from"./chunk-2SE4DB7P.js";import"./chunk-FQIEOI3T.js";export{o as Flag};
