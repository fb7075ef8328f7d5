import{a as o,b as r,c as m,d as p}from"./chunk-2EZETCR7.js";import"./chunk-QAOHDU4M.js";import"./chunk-CXV7HACC.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
