import{a as o,b as r,c as m,d as p}from"./chunk-KMK2HEY5.js";import"./chunk-AVJ4SU7L.js";import"./chunk-DSHKU6QG.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
