import{a as o,b as r,c as m,d as p}from"./chunk-4EOWNRD3.js";import"./chunk-BVVBROIN.js";import"./chunk-MRIGCWUV.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
